// The worker job that hashes a password. bcrypt is slow by design, so it runs on its own worker thread
// (cluster-node.ts), where it delays neither requests nor flushes.
//
// The native @node-rs/bcrypt is twice as fast, but shares its threads with disk reads, which many logins would stall.
import { hashSync } from "bcryptjs"

export interface PasswordSpec {
  readonly password: string
  /** A bcrypt salt with its cost prefix (`$2a$10$` and 22 characters), or a whole hash, whose salt is then used. */
  readonly salt: string
}

declare module "../../runtime/jobs.ts" {
  interface JobSpecs {
    password: PasswordSpec
  }
  interface JobResults {
    password: string
  }
}

export function run({ password, salt }: PasswordSpec): Promise<string> {
  return Promise.resolve(hashSync(password, salt))
}
