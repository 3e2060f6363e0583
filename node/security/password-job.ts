// bcrypt, which is made to take long: in a thread of its own (cluster-node.ts), away from requests, disks and flushes.
import { hashSync } from "bcryptjs"

export interface PasswordSpec {
  readonly password: string
  /** With the number of rounds: `$2a$10$` and 22 letters; or a whole hash, to compare with. */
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
