/** Odradek's version. `npm run generate` copies it from the package.json of the repository. */
export const VERSION = '0.12.0'
