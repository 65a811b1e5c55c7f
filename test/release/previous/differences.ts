export type WrongResult =
  | { readonly kind: 'lost-data' | 'granted-access' | 'false-outcome' }
  | { readonly kind: 'contradicted-manual'; readonly manual: { readonly page: string; readonly quote: string } }
