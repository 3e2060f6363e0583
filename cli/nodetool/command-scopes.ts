// What --machine means for each command. A test fails if a command is missing here.

export const COMMAND_SCOPES = {
  /** It concerns one node, and runs on each in turn. */
  each: `flush compact compactionstats verify refill repair rebuild abortrebuild cleanup netstats bootstrap join
    snapshot listsnapshots clearsnapshot import getsstables failuredetector
    tablestats tablehistograms proxyhistograms info tpstats clientstats statusbinary enablebinary
    gettraceprobability settraceprobability setactivitylog gettimeout settimeout disablegossip enablegossip statusgossip
    disablehandoff enablehandoff statushandoff pausehandoff resumehandoff truncatehints listpendinghints confirmclock
    replaybatchlog setbatchlogreplaythrottle getbatchlogreplaythrottle reloadlocalschema
    disableautocompaction enableautocompaction statusautocompaction setcompactionthroughput getcompactionthroughput
    setcompactionthreshold getcompactionthreshold stop compactionhistory garbagecollect upgradesstables scrub
    rebuild_index enableauditlog disableauditlog getauditlog setlogginglevel getlogginglevels`,
  /** The same, but it mostly waits, so all nodes get its only request at once. */
  together: "drain disablebinary toppartitions",
  /** Any node gives the same result, so it runs once. */
  cluster: `ring describering describecluster getendpoints gossipinfo version viewbuildstatus listloads endload
    abortmovement abortbootstrap abortdecommission abortmove abortreplication refreshsizeestimates voters setvoterdatacenter
    disablelogins resetsuperuser updatecidrgroup dropcidrgroup listcidrgroups getcidrgroupsofip operations canceloperation`,
  /** It runs once, and has an option --machine of its own. */
  own: "status decommission removenode",
  /** Its arguments apply to single nodes, so --machine is a usage error. */
  single: "move assassinate forcerecovery",
} as const

export type Scope = keyof typeof COMMAND_SCOPES

export function scopeOf(command: string): Scope | undefined {
  return (Object.keys(COMMAND_SCOPES) as Scope[]).find((scope) => COMMAND_SCOPES[scope].split(/\s+/).includes(command))
}
