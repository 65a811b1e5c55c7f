export { Bucket, BucketRefusal, type BucketRequest, needsPathStyle, xmlTexts } from './bucket.ts'
export {
  type AwsCredentials,
  type AwsCredentialsOptions,
  AwsCredentialsSource,
  environmentSettings,
  needsProviders
} from './credentials.ts'
export type { S3Bucket, S3Credentials } from './s3-client.ts'
export { s3ErrorKind } from './s3-errors.ts'
export { AwsSigner, encodeComponent, encodeQuery, SIGNATURE_ALGORITHM } from './signature.ts'
