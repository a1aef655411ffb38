// The formats in which a value can be read and edited. Values are hostile input, so time and memory are bounded.
import { escapeBytes, fromArray, fromText, hexOf, toArray, toText, unescapeBytes } from './bytes.js'

export const MAX_VALUE_BYTES = 1 << 20 // as maxValueBytes in key_conn.go; also applies after decompression
const MAX_DEPTH = 64
const MAX_FORMATTED_LENGTH = 8 << 20
// A decompressor inflates a whole chunk at once, to at most about a thousand times its size.
const GZIP_CHUNK_BYTES = 1024
const HEX_LINE_BYTES = 16

const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g

// indentJSON changes only the white space of a JSON text, so numbers, escapes and the order of members stay as written.
function indentJSON(text) {
  let depth = 0, length = 0
  const newline = () => '\n' + '  '.repeat(depth)
  const space = token => {
    if (token == '{' || token == '[') depth++
    if (token == '}' || token == ']') {
      depth--
      return newline() + token
    }
    return token == '{' || token == '[' || token == ',' ? token + newline() : token == ':' ? ': ' : token
  }
  return (text.match(JSON_TOKEN) ?? []).map(token => {
    const spaced = space(token)
    length += spaced.length
    if (depth > MAX_DEPTH || length > MAX_FORMATTED_LENGTH) throw new Error('it is nested too deeply')
    return spaced
  }).join('')
}

const compactJSON = text => text.match(JSON_TOKEN).join('')

function showJSON(bytes) {
  const text = toText(bytes)
  if (text === null) throw new Error('it is not UTF-8')
  JSON.parse(text) // This only validates the text.
  const indented = indentJSON(text), isCompact = compactJSON(text) == text
  // Saving keeps the style of the value: compact JSON stays compact, and other JSON is edited as it was written.
  const parse = edited => {
    JSON.parse(edited)
    return fromText(isCompact ? compactJSON(edited) : edited)
  }
  return { text: indented, draft: isCompact ? indented : text, parse: text.includes('\r') ? null : parse }
}

// BoundedDecoder adds limits to the library, which allocates each array at the length that the input claims.
class BoundedDecoder extends MessagePack.Decoder {
  constructor(size) {
    super({ useBigInt64: true })
    this.elementsLeft = size // Each element takes at least one byte.
  }

  reserve(elements) {
    this.elementsLeft -= elements
    if (this.stack.length >= MAX_DEPTH) throw new Error('it is nested too deeply')
    if (this.elementsLeft < 0) throw new Error('it is incomplete')
  }

  pushArrayState(size) {
    this.reserve(size)
    super.pushArrayState(size)
  }

  pushMapState(size) {
    this.reserve(size)
    super.pushMapState(size)
  }
}

// stringify is like JSON.stringify, but also shows 64-bit integers, binary data and numbers that are not finite.
function stringify(value) {
  if (Array.isArray(value)) return `[${value.map(stringify)}]`
  if (value instanceof Uint8Array) return `0x${fromArray(value).replace(/./gs, hexOf)}`
  if (typeof value == 'string' || value instanceof Date) return JSON.stringify(value)
  if (value === null || typeof value != 'object') return String(value)
  return `{${Object.entries(value).map(([name, member]) => JSON.stringify(name) + ':' + stringify(member))}}`
}

function encodeMessagePack(text) {
  const exactInteger = (_, value, context) => {
    if (typeof value != 'number' || value >= -(2 ** 31) && value < 2 ** 32 || /[.e]/i.test(context.source)) return value
    const integer = BigInt(context.source)
    if (integer < -(2n ** 63n) || integer >= 2n ** 64n) throw new Error(`${integer} does not fit in 64 bits.`)
    return integer
  }
  return fromArray(MessagePack.encode(JSON.parse(text, exactInteger), { useBigInt64: true }))
}

// attempt returns the result of f, or {error} if it throws.
function attempt(f) {
  try {
    return f()
  } catch (error) {
    return { error: error.message }
  }
}

// MessagePack can be edited as JSON only if that loses nothing, such as binary data or the type of a number.
function showMessagePack(bytes) {
  const text = indentJSON(stringify(new BoundedDecoder(bytes.length).decode(toArray(bytes))))
  return { text, parse: attempt(() => encodeMessagePack(text)) === bytes ? encodeMessagePack : null }
}

// plainText returns null for a value that a text area would change or hide, such as one with a carriage return.
const plainText = bytes => /[\0-\x08\x0b-\x1f\x7f]/.test(bytes) ? null : toText(bytes)

function showText(bytes) {
  const text = plainText(bytes)
  if (text !== null) return { text, parse: fromText }
  return { text: bytes.split('\n').map(escapeBytes).join('\n'), parse: unescapeBytes, escaped: true }
}

function parseHex(text) {
  const digits = text.replace(/\s/g, '')
  if (/[^\da-f]/i.test(digits) || digits.length % 2) throw new Error('Each byte must be two hexadecimal digits.')
  return digits.replace(/../g, pair => String.fromCharCode(parseInt(pair, 16)))
}

function showHex(bytes, offset) {
  const lines = bytes.match(new RegExp(`.{1,${HEX_LINE_BYTES}}`, 'gs')) ?? []
  const digits = lines.map(line => [...line].map(hexOf).join(' '))
  const dump = lines.map((line, i) => (offset + i * HEX_LINE_BYTES).toString(16).padStart(8, '0') + '  ' +
    digits[i].padEnd(3 * HEX_LINE_BYTES + 1) + line.replace(/[^ -~]/g, '.'))
  return { text: dump.join('\n'), draft: digits.join('\n'), parse: parseHex }
}

const FORMATS = { Text: showText, JSON: showJSON, MessagePack: showMessagePack, Hex: showHex }
export const FORMAT_NAMES = Object.keys(FORMATS)

// showValue returns {format, text, draft, parse, escaped}, or {format, error} if the bytes are not in the format. draft
// is the text to edit if it differs from text. parse turns edited text into bytes, and is null if editing would lose
// information. If format is null, showValue detects it. offset is the position of the bytes in their value.
export function showValue(bytes, format, offset) {
  if (format) return { format, ...attempt(() => FORMATS[format](bytes, offset)) }
  const candidates = [
    /^\s*[{[]/.test(bytes) && 'JSON',
    toText(bytes) !== null && !/[\0-\x08]/.test(bytes) && 'Text',
    /^[\x80-\x9f\xdc-\xdf]/.test(bytes) && 'MessagePack', // a map or an array
    'Hex',
  ]
  for (const candidate of candidates.filter(Boolean)) {
    const shown = showValue(bytes, candidate, offset)
    if (!shown.error) return shown
  }
}

export const isGzip = bytes => bytes.startsWith('\x1f\x8b\x08')

// gunzip returns {bytes, partial}. It stops at MAX_VALUE_BYTES. If cut is set, the input is only the start of a value.
export async function gunzip(compressed, cut) {
  let position = 0, bytes = ''
  const pull = controller => {
    if (position >= compressed.length) return controller.close()
    controller.enqueue(toArray(compressed.slice(position, position += GZIP_CHUNK_BYTES)))
  }
  const reader = new ReadableStream({ pull }).pipeThrough(new DecompressionStream('gzip')).getReader()
  try {
    while (bytes.length <= MAX_VALUE_BYTES) {
      const { value, done } = await reader.read()
      if (done) return { bytes, partial: cut }
      bytes += fromArray(value)
    }
    await reader.cancel()
  } catch (error) {
    if (!cut || !bytes) throw new Error('The value cannot be decompressed: ' + error.message)
  }
  return { bytes: bytes.slice(0, MAX_VALUE_BYTES), partial: true }
}

export async function gzip(bytes) {
  const stream = new Blob([toArray(bytes)]).stream().pipeThrough(new CompressionStream('gzip'))
  return fromArray(new Uint8Array(await new Response(stream).arrayBuffer()))
}
