// Formatting of numbers, times and command arguments.

export const formatCount = n => Math.round(n).toLocaleString('en')
export const formatPercent = fraction => Math.round(100 * fraction) + '%'
export const plural = (n, one, many = one + 's') => `${formatCount(n)} ${n == 1 ? one : many}`
export const capitalize = text => text[0].toUpperCase() + text.slice(1)

const threeDigits = n => n >= 99.5 ? formatCount(n) : n.toFixed(n >= 9.95 ? 1 : 2)

// scaled formats n in the first unit in which it is below 1,000. Each unit is 1,000 times the previous one.
function scaled(n, units) {
  let i = 0
  for (; n >= 999.5 && i < units.length - 1; i++) n /= 1000
  return `${i ? threeDigits(n) : Math.round(n)} ${units[i]}`
}

export const formatRate = n => scaled(n, ['', 'k', 'M', 'G'])
export const formatBytes = n => scaled(n, ['B', 'KB', 'MB', 'GB', 'TB'])

export function formatMillis(millis) {
  if (millis > 0 && millis < 0.0995) return Math.round(millis * 1000) + ' µs'
  return millis < 999.5 ? threeDigits(millis) + ' ms' : threeDigits(millis / 1000) + ' s'
}

// formatLatency formats a percentile, which is 0 if there were no commands.
export const formatLatency = millis => millis ? formatMillis(millis) : '–'

export function formatSeconds(seconds) {
  if (seconds < 120) return Math.round(seconds) + ' s'
  if (seconds < 2 * 3600) return Math.round(seconds / 60) + ' min'
  if (seconds < 2 * 86400) return Math.round(seconds / 3600) + ' h'
  return Math.round(seconds / 86400) + ' days'
}

// formatTime formats Unix milliseconds as a local time of day.
export const formatTime = at => new Date(at).toTimeString().slice(0, 8)

// formatTimeOrDate returns the time if it is today, the weekday if it is within six days, and otherwise the date.
export function formatTimeOrDate(at) {
  const date = new Date(at)
  if (date.toDateString() == new Date().toDateString()) return formatTime(at)
  const recent = Date.now() - at < 6 * 86400e3
  return date.toLocaleDateString('en', recent ? { weekday: 'long' } : { day: 'numeric', month: 'short' })
}

// formatDateTime formats Unix milliseconds as a local date and time of day.
export const formatDateTime = at =>
  new Date(at).toLocaleDateString('en', { day: 'numeric', month: 'short', year: 'numeric' }) + ', ' + formatTime(at)

// quoteArgument quotes a command argument in the syntax of redis-cli.
export function quoteArgument(text) {
  if (/^[\w:.\-{}@/]+$/.test(text)) return text
  const hexEscape = c => '\\x' + c.charCodeAt(0).toString(16).padStart(2, '0')
  return '"' + text.replace(/["\\]/g, '\\$&').replace(/[\0-\x1f]/g, hexEscape) + '"'
}

export const withoutPort = address => address.replace(/:\d+$/, '')

// shortNames abbreviates names to at most limit characters. It drops the words with which all of them end, then those
// with which all of them begin, and only then the middle of a name.
export function shortNames(names, limit) {
  const words = names.map(name => name.split(/(?=[.-])/))
  const tooLong = () => words.some(list => list.join('').length > limit)
  const shared = i => words.every(list => list.length > 1 && list.at(i) == words[0].at(i))
  if (tooLong()) while (shared(-1) && (names.length > 1 || tooLong())) words.forEach(list => list.pop())
  while (tooLong() && shared(0)) words.forEach(list => list.shift())
  const half = Math.floor((limit - 1) / 2)
  return words.map(list => list.join('').replace(/^[.-]/, '…'))
    .map(name => name.length > limit ? name.slice(0, half) + '…' + name.slice(-half) : name)
}
