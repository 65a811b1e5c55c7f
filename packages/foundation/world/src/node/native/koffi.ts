// Loads koffi, through which Kerberos and zero copy call C libraries.
//
// The package `koffi` has an install script, which makes `pnpm add` fail. Odradek therefore depends directly on koffi's
// prebuilt packages, which export the same functions. Their version is pinned, because koffi does not document them.

/** Throws if neither the prebuilt package nor `koffi` can be loaded. */
export function requireKoffi(): unknown {
  // In CommonJS, the build replaces `import.meta.url` with calls of `require`, so that name must not be shadowed.
  const load = process.getBuiltinModule('node:module').createRequire(import.meta.url)
  try {
    return load(`@koromix/koffi-${process.platform}-${process.arch}`)
  } catch {
    // An application can install koffi itself, for example beside a bundle.
    return load('koffi')
  }
}
