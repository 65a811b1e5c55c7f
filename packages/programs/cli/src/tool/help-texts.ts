// Descriptions of the options that several commands have.

export const BROKERS_HELP = 'The brokers to contact first: host:port, separated by commas.'
export const CONTROLLERS_HELP = 'Contact controllers instead of brokers: host:port, separated by commas.'
export const CLIENT_FILE_HELP = 'A properties file with client settings, such as TLS and SASL credentials.'
export const CLIENT_SETTING_HELP = 'A client setting as name=value, which overrides the file of --command-config.'
