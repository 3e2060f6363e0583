// The newest moment that this node has heard of for each peer's disk (disk-age.ts). It is saved, so that an old copy is
// noticed even after all its peers have restarted.
//
// A saved moment is weaker evidence than one heard by this process: when a whole cluster is restored from copies that
// were taken one after the other, the later copies remember more than the earlier ones hold.
//
// Each peer's feature level is saved with its moment, so that a peer that is down does not count as an older release.
import { FEATURE_LEVEL } from "../../coordinator/cluster/features.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { AgeFile, DiskMoment } from "./disk-age.ts"

/** Serialized. */
interface PeerRecord extends DiskMoment {
  /** Absent in files of FEATURE_LEVEL.operations. */
  readonly level?: number
}

export class PeerAges {
  readonly #file: AgeFile
  readonly #saved: Map<number, PeerRecord>
  readonly #heard = new Map<number, PeerRecord>()
  #isChanged = false
  #isSaving = false

  constructor(file: AgeFile) {
    this.#file = file
    const saved = Object.entries((file.read() ?? {}) as Record<string, PeerRecord>)
    this.#saved = new Map(saved.map(([node, moment]) => [Number(node), moment]))
  }

  /** What this process has heard. */
  heardOf(node: number): DiskMoment | null {
    return this.#heard.get(node) ?? null
  }
  /** What an earlier process saved, unless this one has heard more. */
  savedOf(node: number): DiskMoment | null {
    return this.#saved.get(node) ?? null
  }

  /** The peer's last known FEATURE_LEVEL, or null if it has never sent one. */
  featureLevelOf(node: number): number | null {
    const record = this.#heard.get(node) ?? this.#saved.get(node)
    return record === undefined || record.run === 0 ? null : (record.level ?? FEATURE_LEVEL.operations)
  }

  /** REQUIRES: the peer was admitted, and the moment is durable on its disk. */
  heard(node: number, run: number, age: number, level: number): void {
    if (age <= (this.#heard.get(node)?.age ?? 0)) return
    this.#heard.set(node, { run, age, level })
    this.#saved.delete(node)
    this.#isChanged = true
  }

  /** The peer goes on from an older disk. */
  forget(node: number): void {
    if ([this.#heard.delete(node), this.#saved.delete(node)].includes(true)) this.#isChanged = true
  }
  /** The whole cluster was restored. */
  forgetSaved(): void {
    this.#saved.clear()
    this.#isChanged = true
  }

  async save(isMember: (node: number) => boolean): Promise<void> {
    if (!this.#isChanged || this.#isSaving) return
    this.#isChanged = false
    this.#isSaving = true
    try {
      await this.#file.write(Object.fromEntries([...this.#saved, ...this.#heard].filter(([node]) => isMember(node))))
    } catch (error) {
      if (kindOfError(error) !== "expected") throw error
      this.#isChanged = true
    }
    this.#isSaving = false
  }
}
