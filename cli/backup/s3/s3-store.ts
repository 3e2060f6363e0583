// An ObjectStore on the AWS SDK. The SDK is loaded on first use, so that backups to a directory do not wait for it.
import { hash } from "node:crypto"
import type { CompletedPart, ListMultipartUploadsOutput, ListObjectsV2Output, S3 } from "@aws-sdk/client-s3"
import { forEachLimited } from "../../client/concurrency.ts"
import type { S3Location } from "./location.ts"
import type { ByteRange, ObjectStore } from "./object-store.ts"

const PART_BYTES = 8 << 20
const ATTEMPTS = 6
const CONCURRENT_DELETES = 16

export async function openStore(location: S3Location): Promise<ObjectStore> {
  const { endpoint, region, credentials } = location
  const client = new (await import("@aws-sdk/client-s3")).S3({
    ...(endpoint === null ? {} : { endpoint, forcePathStyle: true }),
    // With these three settings given, the SDK never queries an instance metadata service.
    region,
    credentials: { ...credentials },
    defaultsMode: "standard",
    maxAttempts: ATTEMPTS,
    requestHandler: { connectionTimeout: 10_000, socketTimeout: 60_000 },
    // Many compatible servers reject the SDK's newer checksums. Uploads carry Content-MD5 instead.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
  })
  return new S3Store(client, location)
}

class S3Store implements ObjectStore {
  readonly url: string
  readonly #client: S3
  readonly #location: S3Location

  constructor(client: S3, location: S3Location) {
    this.url = `s3://${location.bucket}/${location.prefix}`
    this.#client = client
    this.#location = location
  }

  async get(key: string, range?: ByteRange): Promise<Buffer | null> {
    const request = { ...this.#object(key), Range: range && `bytes=${range.at}-${range.at + range.bytes - 1}` }
    for (let attempt = 1; ; attempt++) {
      const response = await this.#client
        .getObject(request)
        .catch(nullIf("NoSuchKey"))
        .catch(this.#failure("read", key))
      if (response === null) return null
      try {
        return Buffer.concat(await Array.fromAsync(response.Body as AsyncIterable<Buffer>))
      } catch (error) {
        // The SDK does not retry once the headers have arrived.
        if (attempt === ATTEMPTS) this.#failure("read", key)(error)
      }
    }
  }

  async put(key: string, body: Buffer): Promise<void> {
    const writing =
      body.length > PART_BYTES
        ? this.#putParts(key, body)
        : this.#client.putObject({ ...this.#object(key), ...withChecksum(body) })
    await writing.catch(this.#failure("write", key))
  }

  /** Sends one request for each key, because servers disagree about the checksum that DeleteObjects requires. */
  delete(keys: readonly string[]): Promise<void> {
    return forEachLimited(keys, CONCURRENT_DELETES, (key) =>
      this.#client.deleteObject(this.#object(key)).catch(nullIf("NoSuchKey")).catch(this.#failure("delete", key)),
    )
  }

  async *list(folder: string): ReturnType<ObjectStore["list"]> {
    const { bucket, prefix } = this.#location
    let page: ListObjectsV2Output = {}
    do {
      page = await this.#client
        .listObjectsV2({ Bucket: bucket, Prefix: prefix + folder, ContinuationToken: page.NextContinuationToken })
        .catch(this.#failure("list", folder))
      for (const { Key = "", Size = 0 } of page.Contents ?? []) yield { key: Key.slice(prefix.length), bytes: Size }
    } while (page.IsTruncated === true)
  }

  async *uploads(): ReturnType<ObjectStore["uploads"]> {
    const { bucket, prefix } = this.#location
    let page: ListMultipartUploadsOutput = {}
    do {
      // The request has no prefix, because MinIO would treat it as a whole key.
      page = await this.#client
        .listMultipartUploads({
          Bucket: bucket,
          KeyMarker: page.NextKeyMarker,
          UploadIdMarker: page.NextUploadIdMarker,
        })
        .catch(this.#failure("list the multipart uploads of", ""))
      for (const { Key = "", UploadId } of page.Uploads ?? []) {
        const key = Key.slice(prefix.length)
        if (Key.startsWith(prefix)) yield { key, abort: () => this.#abort(key, UploadId) }
      }
    } while (page.IsTruncated === true)
  }

  async #putParts(key: string, body: Buffer): Promise<void> {
    const { UploadId } = await this.#client.createMultipartUpload(this.#object(key))
    const upload = { ...this.#object(key), UploadId }
    try {
      const parts: CompletedPart[] = []
      for (let at = 0; at < body.length; at += PART_BYTES) {
        const part = { ...upload, PartNumber: parts.length + 1, ...withChecksum(body.subarray(at, at + PART_BYTES)) }
        parts.push({ PartNumber: part.PartNumber, ETag: (await this.#client.uploadPart(part)).ETag })
      }
      await this.#client.completeMultipartUpload({ ...upload, MultipartUpload: { Parts: parts } })
    } catch (error) {
      // If this fails too, a later prune aborts the upload.
      await this.#abort(key, UploadId).catch(() => undefined)
      throw error
    }
  }

  async #abort(key: string, uploadId: string | undefined): Promise<void> {
    await this.#client
      .abortMultipartUpload({ ...this.#object(key), UploadId: uploadId })
      .catch(nullIf("NoSuchUpload"))
      .catch(this.#failure("abort the upload of", key))
  }

  #object(key: string): { Bucket: string; Key: string } {
    return { Bucket: this.#location.bucket, Key: this.#location.prefix + key }
  }

  #failure(action: string, key: string): (cause: unknown) => never {
    return (cause) => {
      const { name, code = name, message } = cause as NodeJS.ErrnoException
      const server = this.#location.endpoint ?? `Amazon S3 in ${this.#location.region}`
      throw new Error(`Failed to ${action} ${this.url}${key} at ${server} - ${code}: ${message}`, { cause })
    }
  }
}

function withChecksum(body: Buffer): { Body: Buffer; ContentMD5: string } {
  return { Body: body, ContentMD5: hash("md5", body, "base64") }
}

function nullIf(name: string): (error: unknown) => null {
  return (error) => {
    if ((error as Error).name !== name) throw error
    return null
  }
}
