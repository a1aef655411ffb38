// How long commands took: pairs of a class and its count. Class i has what took less than 8 µs × √2^i, as
// gateway/figures says, and no less than the class before.
export const until = row => 0.008 * 2 ** (row / 2) // ms

/* percentile is the time below which a part of the commands (0 to 1) was, in ms; 0 if there were none. */
export function percentile(pairs, part) {
  let sum = 0
  for (let i = 1; i < pairs.length; i += 2) sum += pairs[i]
  let left = part * sum
  for (let i = 0; i < pairs.length; i += 2) {
    const row = pairs[i], n = pairs[i + 1], from = row ? until(row - 1) : 0
    if (left <= n) return from + left / n * (until(row) - from)
    left -= n
  }
  return 0
}
