// What the commands know about a member of the cluster.

/** One node in the `status` response (MemberStatus on the server). Property names are part of the JSON format. */
export interface ListedMember {
  readonly hostId: string
  readonly address: string
  readonly port: number
  readonly adminPort?: number
  readonly dataCenter: string
  readonly rack: string
  readonly tokens: number
  readonly isUp: boolean
  readonly state: string
  readonly owns: number | null
  readonly loadBytes: number | null
  readonly clockSkewMs: number | null
  readonly isClockSkewed: boolean
}
