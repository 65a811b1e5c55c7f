// Java's encoders replace each character that their charset lacks with a question mark.

/** The string that is left after encoding as UTF-8, which lacks the halves of surrogate pairs. */
export const limitToUtf8 = (text: string): string => text.replace(/\p{Surrogate}/gu, '?')

export const limitToLatin1 = (text: string): string => text.replace(/[\u0100-\u{10ffff}]/gu, '?')
