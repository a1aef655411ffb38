// The requests of the Keys and Search screens. Arguments and replies are byte strings (see bytes.js), and so are
// numbers in replies. Every function throws an Error with a message for the user if it fails.
import { request, writable } from './state.js'
import { confirmAction } from './confirm.js'

export const STATUS_TOO_LARGE = 413

const encodeCommand = command => command.map(argument => btoa(argument))

function decode(value) {
  if (typeof value == 'string') return atob(value)
  return Array.isArray(value) ? value.map(decode) : value && { prefix: atob(value.prefix), size: value.size }
}

async function post(action, body, signal) {
  const options = { method: 'POST', body: JSON.stringify(body), headers: { 'Content-Type': 'application/json' } }
  return (await request('/keys/' + action, { ...options, signal })).json()
}

// scanKeys runs one step of SCAN. It returns the next cursor, and [name, type, bytes, ttl] for each key.
export const scanKeys = async ({ db, pattern, type, cursor }, count, describe, signal) =>
  decode(await post('scan', { db, pattern: btoa(pattern), type, cursor, count, describe }, signal))

// readReplies returns {value, error, command, digest} for each command. Strings are truncated at 64 KiB, or at 1 MiB if
// whole is set.
export async function readReplies(db, commands, whole = false) {
  const replies = await post('read', { db, commands: commands.map(encodeCommand), whole })
  return replies.map((reply, i) => ({ ...reply, value: decode(reply.value), command: commands[i] }))
}

export function valueOf(reply) {
  if (reply.error) throw new Error(reply.error)
  return reply.value
}

export const read = async (db, ...command) => valueOf((await readReplies(db, [command]))[0])

// edit runs commands atomically and returns their replies. The node refuses the edit unless each of the checks, which
// are results of readReplies for the key, would still be the same.
export const edit = async ({ db, name = '' }, commands, checks = []) => decode(await post('edit', {
  db, key: btoa(name), commands: commands.map(encodeCommand), unlocked: writable.value,
  checks: checks.map(({ command, digest }) => ({ command: encodeCommand(command), digest })),
}))

// confirmEdit is confirmAction, except that it fails without asking if the edit would be refused anyway.
export async function confirmEdit(question) {
  if (!writable.value) throw new Error('Not executed: the console is read-only. Press u for write access.')
  return confirmAction(question)
}

// withShrinkingCount calls load with count, and then with smaller counts for as long as the reply is too large.
export async function withShrinkingCount(count, load) {
  try {
    return await load(count)
  } catch (error) {
    if (count == 1 || error.cause != STATUS_TOO_LARGE && !error.message.includes('proto-max-reply-len')) throw error
    return withShrinkingCount(Math.ceil(count / 10), load)
  }
}
