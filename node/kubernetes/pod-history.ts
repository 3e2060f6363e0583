// The host ids that each pod has had. A pod that has lost its volume has neither its address nor its host id any more,
// so only this record tells it from a new pod. A pod records its host id before its node first contacts another.
//
// The record is the ConfigMap NAME-members, with one entry for each pod:
//
//   NAME-0: {"version":1,"hostIds":[OLDEST, ..., NEWEST]}
import { callApi, ownNamespace, variable } from "./api.ts"

const FORMAT_VERSION = 1

/** Host ids by pod name. */
export type PodHistory = ReadonlyMap<string, readonly string[]>

export async function readHistory(): Promise<PodHistory> {
  const { data = {} } = await callApi(path())
  return new Map(Object.entries(data).map(([pod, entry]) => [pod, decodeEntry(entry)]))
}

/** Adds a host id to the pod's entry, unless it is there already. Returns the history from before the change. */
export async function recordHostId(pod: string, hostId: string): Promise<PodHistory> {
  const history = await readHistory()
  const known = history.get(pod) ?? []
  if (!known.includes(hostId)) await callApi(path(), { data: { [pod]: encodeEntry([...known, hostId]) } })
  return history
}

/** REQUIRES: none of the pod's host ids is a member. */
export async function forgetPod(pod: string): Promise<void> {
  await callApi(path(), { data: { [pod]: null } })
}

export function historyName(): string {
  return `${variable("BELVEDERE_STATEFUL_SET")}-members`
}

export function encodeEntry(hostIds: readonly string[]): string {
  return JSON.stringify({ version: FORMAT_VERSION, hostIds })
}

export function decodeEntry(entry: string): readonly string[] {
  const { version, hostIds } = JSON.parse(entry) as { version?: number; hostIds?: string[] }
  if (version !== FORMAT_VERSION || !Array.isArray(hostIds))
    throw new Error(`This release cannot read the record of a pod's host ids: ${entry}`)
  return hostIds
}

function path(): string {
  return `/api/v1/namespaces/${ownNamespace()}/configmaps/${historyName()}`
}
