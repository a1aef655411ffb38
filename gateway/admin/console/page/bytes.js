// Key names and values are byte strings: JavaScript strings with one character from 0 to 255 for each byte. The node
// replaces a string that is too long with {prefix, size}.

const PREVIEW_BYTES = 200
const UTF8 = new TextDecoder('utf-8', { ignoreBOM: true })
const ESCAPES = { '\n': '\\n', '\r': '\\r', '\t': '\\t', '\\': '\\\\' }
const UNESCAPES = { n: '\n', r: '\r', t: '\t' }
// This matches a possible multibyte character, or a single byte that needs an escape.
const SPECIAL = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -~]|\\/g

export function toArray(bytes) {
  const array = new Uint8Array(bytes.length)
  for (let i = 0; i < bytes.length; i++) array[i] = bytes.charCodeAt(i)
  return array
}

export function fromArray(array) {
  const chunk = 8192 // The number of arguments of a call is limited.
  let bytes = ''
  for (let i = 0; i < array.length; i += chunk) bytes += String.fromCharCode(...array.subarray(i, i + chunk))
  return bytes
}

export const fromText = text => fromArray(new TextEncoder().encode(text))

// toText decodes UTF-8. It returns null if the bytes are not UTF-8.
export function toText(bytes) {
  const text = UTF8.decode(toArray(bytes))
  return text.includes('\ufffd') && fromText(text) != bytes ? null : text
}

export const isTruncated = value => value?.prefix !== undefined
export const hexOf = byte => byte.charCodeAt(0).toString(16).padStart(2, '0')

// escapeBytes returns text in which backslashes, invisible characters and invalid bytes are escaped as in redis-cli.
export const escapeBytes = bytes => bytes.replace(SPECIAL, sequence => {
  const character = sequence.length > 1 && UTF8.decode(toArray(sequence))
  if (character && !/[\p{C}\p{Z}\ufffd]/u.test(character)) return character
  return ESCAPES[sequence] ?? [...sequence].map(byte => '\\x' + hexOf(byte)).join('')
})

export const unescapeBytes = text => fromText(text).replace(/\\(?:x([\da-fA-F]{2})|([nrt"\\]))/g,
  (_, hex, letter) => hex ? String.fromCharCode(parseInt(hex, 16)) : UNESCAPES[letter] ?? letter)

// formatName returns a name as text, in double quotes if it would otherwise be ambiguous. parseName reverses it.
export function formatName(bytes) {
  const escaped = escapeBytes(bytes)
  const isPlain = /^[^" ]/.test(escaped) && !escaped.endsWith(' ') && !escaped.replaceAll('\\\\', '').includes('\\')
  return isPlain ? toText(bytes) : `"${escaped.replaceAll('"', '\\"')}"`
}

export const parseName = text => /^".*"$/s.test(text) ? unescapeBytes(text.slice(1, -1)) : fromText(text)

// preview returns the start of a string, which may be truncated, as one line of text.
export function preview(value) {
  const bytes = value.prefix ?? value
  return formatName(bytes.slice(0, PREVIEW_BYTES)) + (bytes.length > PREVIEW_BYTES ? '…' : '')
}

// toPattern returns a glob pattern as it is, and turns any other text into a pattern for that prefix.
export const toPattern = bytes => /[*?[]/.test(bytes) ? bytes : prefixPattern(bytes)
export const prefixPattern = bytes => bytes.replace(/[*?[\]\\]/g, '\\$&') + '*'
