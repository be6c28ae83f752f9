export const stepTypes = ['jq', 'window', 'anomaly', 'model', 'inference'] as const

/** Appends an example of a step to a steps file. `field` is the path of a number in the input. */
export function withStep(steps: string, type: (typeof stepTypes)[number], field = 'temperature'): string {
  const windowed = /^\s*type\s*=\s*["']window["']/m.test(steps)
  const path = windowed ? `${field === '.' ? 'value' : field.replaceAll('.', '_')}.mean` : field
  const quoted = JSON.stringify(path)
  const settings = {
    jq: `expr = 'select(.${/^[a-z_]\w*(\.[a-z_]\w*)*$/i.test(path) ? path : 'temperature'} > 20)'`,
    window: `size = "1m"\nfields = [${quoted}]`,
    anomaly: `field = ${quoted}`,
    model: `model = "NAME"\nfields = [${quoted}]`,
    inference: `url = "http://HOST:8080/v2/models/NAME/infer"\nfields = [${quoted}]`,
  }
  return `${steps.trimEnd()}\n\n[[step]]\ntype = "${type}"\n${settings[type]}\n`.trimStart()
}
