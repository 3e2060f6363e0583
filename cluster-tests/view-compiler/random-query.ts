// A random SELECT for a view's definition. It tracks names and types, so most queries are valid SQL, but it knows none
// of the compiler's limits. `depth` is the number of levels of subqueries that may still be nested.
import { type RandomTerms, type Term, isScalar } from "./random-terms.ts"
import { type Column, NAMED_VIEWS, type Relation, TABLES } from "./sample-schema.ts"

export interface Query {
  readonly text: string
  readonly columns: readonly Column[]
  /** Columns that would be a valid PRIMARY KEY in some order, if the generator knows of any. */
  readonly key?: readonly string[] | undefined
}

interface From {
  readonly text: string
  readonly scope: readonly Term[]
  /** The columns that identify a row, as far as the generator knows. */
  readonly key: readonly Term[]
  /** The left sides of the join's equalities. */
  readonly joinKeys: readonly Term[]
  /** Conditions that belong in WHERE. */
  readonly conditions: readonly string[]
  readonly aliases: readonly string[]
}

interface Selector extends Term {
  readonly name: string
  /** The term with its alias. */
  readonly written: string
}

/** Many queries are refused over `r`, because stages cannot store its decimal key, so it is chosen rarely. */
const WEIGHTED_TABLES = TABLES.flatMap((table) => Array<Relation>(table.name === "r" ? 1 : 7).fill(table))

const list = (terms: readonly Term[]): string => terms.map(({ text }) => text).join(", ")
const selectList = (selectors: readonly Selector[]): string => selectors.map(({ written }) => written).join(", ")
const unique = (terms: readonly Term[]): Term[] => [...new Map(terms.map((term) => [term.text, term])).values()]

export class RandomQuery {
  /** The WITH clause's entries that the queries so far refer to. */
  readonly commonTables: string[] = []
  readonly #terms: RandomTerms
  #names = 0

  constructor(terms: RandomTerms) {
    this.#terms = terms
  }

  query(depth: number, isOutermost = false): Query {
    return this.#terms.weighted(
      [7, () => this.#plain(this.#from(depth), isOutermost)],
      [7, () => this.#grouped(this.#from(depth), isOutermost)],
      [1, () => this.#distinct(this.#from(depth))],
      [4, () => this.#ranked(this.#from(depth))],
      [2, () => this.#union(depth)],
    )
  }

  #plain(from: From, isOutermost: boolean): Query {
    const terms = this.#terms
    if (terms.chance(0.15)) {
      const star = from.aliases.length > 0 && terms.chance(0.5) ? `${terms.pick(from.aliases)}.*` : "*"
      const shown = from.scope.filter(({ text }) => star === "*" || text.startsWith(star.slice(0, -1)))
      const extra = terms.chance(0.3) ? this.#selectors([terms.expression(from.scope)]) : []
      const columns = [...(shown.length > 0 ? shown : from.scope), ...extra].map(({ name, type }) => ({
        name: name!,
        type,
      }))
      const selection = [star, ...extra.map(({ written }) => written)].join(", ")
      return { text: `SELECT ${selection} FROM ${from.text}${this.#where(from)}`, columns }
    }
    const hasKey = from.key.length > 0 && terms.chance(isOutermost ? 0.55 : 0.3)
    const added = hasKey && terms.chance(0.6) ? [terms.keyTerm(from.scope)] : []
    const key = hasKey ? unique([...from.joinKeys, ...added, ...from.key]) : []
    const selectors = this.#selectors(unique([...key, ...this.#values(from.scope)]))
    const aliases = terms.chance(0.12) ? selectors.map((each) => ({ ...each, text: each.name })) : []
    return {
      text: `SELECT ${selectList(selectors)} FROM ${from.text}${this.#where(from, aliases)}`,
      columns: selectors,
      key: hasKey ? selectors.slice(0, key.length).map(({ name }) => name) : undefined,
    }
  }

  #grouped(from: From, isOutermost: boolean): Query {
    const terms = this.#terms
    const groups = terms.chance(0.1) ? [] : this.#partition(from)
    const aggregates = unique(Array.from({ length: terms.between(1, 3) }, () => terms.aggregate(from.scope)))
    const extra = terms.chance(0.05)
      ? [terms.chance(0.5) ? terms.column(from.scope) : terms.expression(groups.concat(aggregates))]
      : []
    const shown = terms.chance(0.06) ? groups.slice(1) : groups
    const selectors = this.#selectors([...shown, ...aggregates, ...extra], isOutermost ? 0.15 : 0)
    const spelling = shown === groups ? terms.pick(["text", "text", "text", "name", "position"]) : "text"
    const written = groups.map(({ text }, at) =>
      spelling === "text" ? text : spelling === "name" ? selectors[at]!.name : String(at + 1),
    )
    const results = selectors
      .slice(shown.length)
      .map((each) => (terms.chance(0.5) ? each : { ...each, text: each.name }))
    const clauses = [
      `SELECT ${selectList(selectors)} FROM ${from.text}${this.#where(from)}`,
      ...(groups.length > 0 ? [`GROUP BY ${written.join(", ")}`] : []),
      ...(terms.chance(0.2) ? [`HAVING ${terms.condition([...results, terms.aggregate(from.scope)])}`] : []),
    ]
    if (groups.length > 0 && terms.chance(0.12))
      return { text: `${clauses.join(" ")} ORDER BY ${this.#order(results)} ${this.#limit()}`, columns: selectors }
    const isNamed = shown === groups && selectors.every(({ name }) => /^(\w+|".*")$/.test(name))
    const key = isNamed && shown.length > 0 ? selectors.slice(0, shown.length).map(({ name }) => name) : undefined
    return { text: clauses.join(" "), columns: selectors, key }
  }

  #distinct(from: From): Query {
    const selectors = this.#selectors(this.#partition(from))
    const text = `SELECT DISTINCT ${selectList(selectors)} FROM ${from.text}${this.#where(from)}`
    return { text, columns: selectors, key: selectors.map(({ name }) => name) }
  }

  #ranked(from: From): Query {
    const terms = this.#terms
    const partition = this.#partition(from)
    const others = from.scope.filter((each) => isScalar(each) && !partition.some(({ text }) => text === each.text))
    const order = this.#order(others.length > 0 ? others : from.scope)
    const selectors = this.#selectors(unique([...(terms.chance(0.7) ? partition : []), ...this.#values(from.scope)]))
    const isStar = from.joinKeys.length === 0 && terms.chance(0.15)
    const selection = isStar ? "*" : selectList(selectors)
    const columns = isStar ? from.scope.map(({ name, type }) => ({ name: name!, type })) : selectors
    const source = `FROM ${from.text}${this.#where(from)}`
    const rank = this.#name("place")
    const by = terms.chance(0.8) ? `PARTITION BY ${list(partition)} ` : ""
    const window = `${terms.pick(["row_number", "row_number", "rank", "dense_rank"])}() OVER (${by}ORDER BY ${order})`
    const limit = terms.pick(["<= 2", "<= 3", "< 3", "= 1", "BETWEEN 2 AND 3", "IN (1, 3)"])
    const outer = terms.chance(0.2)
      ? ` AND ${terms.condition(columns.map((each) => ({ ...each, text: each.name })))}`
      : ""
    const withRank = `SELECT ${selection}, ${window} AS ${rank} ${source}`
    const ranked = [...columns, { name: rank, type: "bigint" }]
    const first = list(partition)
    return terms.weighted<Query>(
      [
        3,
        () => ({ text: `SELECT DISTINCT ON (${first}) ${selection} ${source} ORDER BY ${first}, ${order}`, columns }),
      ],
      [3, () => ({ text: `SELECT ${selection} ${source} ORDER BY ${order} ${this.#limit()}`, columns })],
      [2, () => ({ text: `${withRank} QUALIFY ${rank} ${limit}${outer}`, columns: ranked })],
      [1, () => ({ text: `SELECT ${selection} ${source} QUALIFY ${window} ${limit}`, columns })],
      [2, () => ({ text: `SELECT * FROM (${withRank}) WHERE ${rank} ${limit}${outer}`, columns: ranked })],
    )
  }

  #union(depth: number): Query {
    const terms = this.#terms
    const source = (): From =>
      terms.weighted(
        [17, () => this.#relation(terms.pick(WEIGHTED_TABLES), false)],
        [1, () => this.#unnest(0)],
        [1, () => this.#source(depth, true)],
        [0.5, () => this.#from(depth)],
      )
    const first = source()
    const hasSide = terms.chance(0.5)
    const isKeyed = hasSide && first.key.length === 1 && terms.chance(0.6)
    const picked = terms.some(first.scope.filter(isScalar), 1, 3)
    const values = unique([...(isKeyed ? first.key : []), ...(picked.length > 0 ? picked : first.scope)])
    const selectors = this.#selectors([...values, ...(hasSide ? [{ text: "1", type: "int" }] : [])])
    const branches = [`SELECT ${selectList(selectors)} FROM ${first.text}${this.#where(first)}`]
    for (let count = terms.pick([1, 1, 1, 2, 3]); count > 0; count--) {
      const from = isKeyed && terms.chance(0.5) ? first : source()
      const cells = values.map(({ type }, at) => {
        if (isKeyed && at === 0 && from.key.length > 0) return from.key[0]!.text
        const fitting = from.scope.filter((each) => each.type === type || (type === "bigint" && each.type === "int"))
        if (fitting.length > 0 && terms.chance(0.9)) return terms.pick(fitting).text
        return terms.chance(0.5) ? "NULL" : terms.literal(type)
      })
      if (hasSide) cells.push(String(branches.length + 1))
      branches.push(`SELECT ${cells.join(", ")} FROM ${from.text}${this.#where(from)}`)
    }
    const text = branches.join(" UNION ALL ")
    const named = selectors.map((each) => ({ ...each, text: each.name }))
    if (terms.chance(0.12))
      return { text: `${text} ORDER BY ${this.#order(named)} ${this.#limit()}`, columns: selectors }
    return { text, columns: selectors, key: isKeyed ? [selectors[0]!.name, selectors.at(-1)!.name] : undefined }
  }

  #from(depth: number): From {
    const terms = this.#terms
    return terms.weighted(
      [10, () => this.#source(depth, terms.chance(0.3))],
      [6, () => this.#join(depth)],
      [1.5, () => this.#unnest(depth)],
      [depth === 0 ? 0.5 : 0, () => this.#windows()],
    )
  }

  #source(depth: number, hasAlias: boolean, viewChance = 0.25): From {
    const terms = this.#terms
    if (depth === 0)
      return this.#relation(terms.pick(terms.chance(viewChance) ? NAMED_VIEWS : WEIGHTED_TABLES), hasAlias)
    const { text, columns } = this.query(depth - 1)
    if (terms.chance(0.8)) return this.#relation({ name: `(${text})`, columns, key: [] }, hasAlias)
    const name = this.#name("common")
    this.commonTables.push(`${name} AS (${text})`)
    return this.#relation({ name, columns, key: [] }, hasAlias)
  }

  #relation({ name, columns, key }: Omit<Relation, "create">, hasAlias: boolean): From {
    const terms = this.#terms
    const alias = hasAlias ? this.#name("z") : null
    const usable = columns.filter(({ type }) => type !== "static" || terms.chance(0.05))
    const scope = usable.map((each) => ({ ...each, text: alias === null ? each.name : `${alias}.${each.name}` }))
    return {
      text: alias === null ? name : `${name} ${terms.chance(0.2) ? "AS " : ""}${alias}`,
      scope,
      key: scope.filter((each) => key.includes(each.name)),
      joinKeys: [],
      conditions: [],
      aliases: alias === null ? [] : [alias],
    }
  }

  #join(depth: number): From {
    const terms = this.#terms
    const count = terms.pick([2, 2, 2, 2, 2, 2, 3, 3, 4])
    const nested = terms.between(0, count - 1)
    const side = (at: number): From => this.#source(at === nested || terms.chance(0.1) ? depth : 0, true, 0.1)
    const hasCommas = terms.chance(0.07)
    let from = side(0)
    for (let at = 1; at < count; at++) {
      const right = side(at)
      const shared = from.scope.filter((each) => isScalar(each) && right.scope.some(({ type }) => type === each.type))
      const isSameKey = at > 1 && terms.chance(0.55)
      const left = isSameKey
        ? from.joinKeys[0]!
        : terms.column(shared.length > 0 ? shared : from.scope, terms.chance(0.85) ? ["int"] : undefined)
      const isByKey = right.key[0]?.type === left.type && terms.chance(0.65)
      const other = isByKey ? right.key[0]! : terms.column(right.scope, [left.type])
      const scope = [...from.scope, ...right.scope]
      const leftText = left.type === "int" && terms.chance(0.07) ? `${left.text} % 3` : left.text
      const on = [terms.chance(0.7) ? `${leftText} = ${other.text}` : `${other.text} = ${leftText}`]
      if (terms.chance(0.08))
        on.push(`${terms.column(from.scope, ["int"]).text} = ${terms.column(right.scope, ["int"]).text}`)
      if (terms.chance(0.2)) on.push(terms.condition(terms.chance(0.6) ? right.scope : scope))
      const kind = terms.weighted(
        [12, () => "JOIN"],
        [1, () => "INNER JOIN"],
        [4, () => "LEFT JOIN"],
        [1, () => "LEFT OUTER JOIN"],
        [0.2, () => "RIGHT JOIN"],
        [0.1, () => "FULL JOIN"],
      )
      const clause = left.name === other.name && terms.chance(0.5) ? `USING (${left.name})` : `ON ${on.join(" AND ")}`
      from = {
        text: hasCommas ? `${from.text}, ${right.text}` : `${from.text} ${kind} ${right.text} ${clause}`,
        scope,
        key: [...from.key, ...right.key.filter((each) => each !== other)],
        joinKeys: unique([...from.joinKeys, left]),
        conditions: hasCommas ? [...from.conditions, ...on] : [],
        aliases: [...from.aliases, ...right.aliases],
      }
    }
    // A name that only one table has needs no qualifier.
    const names = from.scope.map(({ name }) => name)
    const isBare = terms.chance(0.25)
    const shorten = (each: Term): Term =>
      isBare && names.indexOf(each.name) === names.lastIndexOf(each.name) ? { ...each, text: each.name! } : each
    return { ...from, scope: from.scope.map(shorten), key: from.key.map(shorten), joinKeys: from.joinKeys.map(shorten) }
  }

  #unnest(depth: number): From {
    const terms = this.#terms
    const isCollection = ({ type }: Column | Term): boolean => type.includes("<")
    const relations = [...TABLES, ...TABLES, ...NAMED_VIEWS].filter(({ columns }) => columns.some(isCollection))
    const from =
      depth > 0 ? this.#source(depth, terms.chance(0.3)) : this.#relation(terms.pick(relations), terms.chance(0.2))
    const collections = from.scope.filter(isCollection)
    if (collections.length === 0) return from
    const { text, type } = terms.pick(collections)
    const [first, second] = [this.#name("item"), this.#name("item")]
    const hasOrdinality = type.startsWith("frozen<list") && terms.chance(0.6)
    const isPair = hasOrdinality || type.startsWith("map")
    const added = [
      { text: first, name: first, type: type.includes("text") ? "text" : "int" },
      ...(isPair ? [{ text: second, name: second, type: "int" }] : []),
    ]
    const alias = isPair ? `pair(${list(added)})` : first
    return {
      ...from,
      text: `${from.text}${terms.chance(0.8) ? "," : " CROSS JOIN"} UNNEST(${text})${hasOrdinality ? " WITH ORDINALITY" : ""} AS ${alias}`,
      scope: [...from.scope.filter(isScalar), ...added, ...added],
      key: from.key.length > 0 ? [added[hasOrdinality ? 1 : 0]!, ...from.key] : [],
    }
  }

  #windows(): From {
    const terms = this.#terms
    const from = this.#relation(
      terms.pick(TABLES.filter(({ columns }) => columns.some(({ name }) => name === "at"))),
      false,
    )
    const bounds = ["window_start", "window_end"].map((name) => ({ text: name, name, type: "timestamp" }))
    const text = terms.chance(0.6) ? `hop(${from.text}, at, 2s, 4s)` : `tumble(${from.text}, at, 3s)`
    return { ...from, text, scope: [...from.scope, ...bounds, ...bounds], key: [bounds[0]!, ...from.key] }
  }

  /** The terms of a GROUP BY or PARTITION BY. */
  #partition(from: From): Term[] {
    const terms = this.#terms
    const first = from.joinKeys.length > 0 && terms.chance(0.5) ? from.joinKeys[0]! : terms.keyTerm(from.scope)
    return unique([first, ...Array.from({ length: terms.pick([0, 0, 0, 1, 1, 2]) }, () => terms.keyTerm(from.scope))])
  }

  #values(scope: readonly Term[]): Term[] {
    const terms = this.#terms
    return [...terms.some(scope, 1, 4), ...(terms.chance(0.4) ? [terms.expression(scope)] : [])]
  }

  /** Gives the terms different names. An expression is left without an alias with the given probability. */
  #selectors(selected: readonly Term[], unnamed = 0): Selector[] {
    const terms = this.#terms
    const taken = new Set<string>()
    return selected.map(({ text, type, name: own }) => {
      if (own !== undefined && !taken.has(own) && terms.chance(0.85)) {
        taken.add(own)
        return { text, type, name: own, written: text }
      }
      if (terms.chance(unnamed)) return { text, type, name: text, written: text }
      const name = terms.weighted(
        [20, () => this.#name("f")],
        [1.5, () => `"${this.#name("Total ")}"`],
        // An alias that is also a column's name.
        [1, () => terms.pick(["id", "k", "v", "t"])],
      )
      taken.add(name)
      return { text, type, name, written: `${text} ${terms.chance(0.92) ? "AS " : ""}${name}` }
    })
  }

  #where({ scope, conditions }: From, aliases: readonly Term[] = []): string {
    const terms = this.#terms
    const parts = [
      ...conditions,
      ...Array.from({ length: terms.pick([0, 0, 0, 0, 1, 1, 1, 2]) }, () => terms.condition(scope)),
      ...(aliases.length > 0 ? [terms.condition(aliases)] : []),
    ]
    return parts.length === 0 ? "" : ` WHERE ${parts.join(" AND ")}`
  }

  #order(scope: readonly Term[]): string {
    const terms = this.#terms
    const sorted = unique(
      Array.from({ length: terms.pick([1, 1, 2]) }, () =>
        terms.chance(0.9) ? terms.column(scope) : terms.strict(scope),
      ),
    )
    return sorted.map(({ text }) => text + terms.pick(["", " DESC", " DESC", " ASC"])).join(", ")
  }

  #limit(): string {
    return this.#terms.pick([
      "LIMIT 1",
      "LIMIT 3",
      "LIMIT 5",
      "LIMIT 3 OFFSET 1",
      "FETCH FIRST 4 ROWS ONLY",
      "FETCH FIRST 2 ROWS WITH TIES",
    ])
  }

  #name(prefix: string): string {
    return `${prefix}${++this.#names}`
  }
}
