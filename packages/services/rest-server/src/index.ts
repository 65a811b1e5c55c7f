export type { ClientOptions, EncodingJob, EncodingResult } from './principals.ts'
export { RestService, type RestServiceOptions } from './service.ts'
export { isRestSetting, type RestSettings, readRestSettings, restSettings } from './settings.ts'
