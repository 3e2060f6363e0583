export const workload = () => ({ schema: [], step: async () => undefined, check: async () => false })
