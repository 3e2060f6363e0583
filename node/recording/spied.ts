/** Methods that stand in for those of a T. Each gets a function that calls the original, then the same arguments. */
export type Spies<T> = {
  readonly [K in keyof T]?: NonNullable<T[K]> extends (...args: infer A) => infer R
    ? (call: () => R, ...args: A) => R
    : never
}

/** Returns an object that behaves like `target`, except that calls of the methods in `spies` go through those. */
export function spied<T extends object>(target: T, spies: Spies<T>): T {
  type Method = (...args: unknown[]) => unknown
  return new Proxy(target, {
    // The target is always the receiver, because a proxy has no access to private fields.
    get(_, name) {
      const member: unknown = Reflect.get(target, name)
      if (typeof member !== "function") return member
      const spy = (spies as Record<string | symbol, Method | undefined>)[name]
      if (spy === undefined) return member.bind(target) as Method
      return (...args: unknown[]) => spy(() => member.apply(target, args), ...args)
    },
    set: (_, name, value) => Reflect.set(target, name, value),
  })
}
