export const packageFolders: Readonly<Record<string, string>>
