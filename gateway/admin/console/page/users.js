// The Users screen: the ACL users, and the requests that have been denied.
import { signal } from '@preact/signals'
import { html } from './html.js'
import { runCommand } from './state.js'
import { CommandButton, PrefillButton } from './command-line.js'
import { PermissionDenied, ScreenHeader, usePolling } from './components.js'
import { formatCount, formatSeconds, plural, quoteArgument, withoutPort } from './format.js'
import { pairs } from './lists.js'

const MAX_DENIALS = 100
const REASONS = { auth: 'wrong password', command: 'command', key: 'key', channel: 'channel' }

const users = signal(null), denials = signal(null) // the latest replies

async function refresh() {
  [users.value, denials.value] = await Promise.all([
    runCommand(['ACL', 'LIST']), runCommand(['ACL', 'LOG', String(MAX_DENIALS)]),
  ])
}

// parseUser parses a line of ACL LIST. It only counts the hashes of passwords, which must not be shown.
function parseUser(line) {
  const [, name, ...rules] = line.split(' '), isHash = rule => /^#[0-9a-f]{64}$/.test(rule)
  return {
    name,
    enabled: rules.includes('on'),
    login: rules.includes('nopass') ? 'any password' : plural(rules.filter(isHash).length, 'password'),
    rules: rules.filter(rule => !isHash(rule) && !/^(on|off|nopass|(skip-)?sanitize-payload)$/.test(rule)).join(' '),
  }
}

// Disabling a user can be undone, so that button comes first. The default user has neither, because the console and
// most clients depend on it.
const UserActions = ({ user: { name, enabled } }) => name != 'default' && html`
  <div class="actions">
    <${CommandButton} command=${`ACL SETUSER ${quoteArgument(name)} ${enabled ? 'off' : 'on'}`}>
      ${enabled ? 'Disable' : 'Enable'}
    <//>
    <${CommandButton} command=${'ACL DELUSER ' + quoteArgument(name)}>Delete…<//>
  </div>`

const UserTable = ({ list }) => html`
  <table id="users">
    <thead><tr><th><b>User</b></th><th class="wide-only">Login</th><th>Permissions</th><th></th></tr></thead>
    <tbody>
      ${list.map(user => html`
        <tr key=${user.name}>
          <td class=${user.enabled ? 'wrap' : 'wrap muted'}>${user.name}</td>
          <td class=${user.enabled ? 'wide-only' : 'wide-only muted'}>${user.enabled ? user.login : 'disabled'}</td>
          <td class="wrap mono">${user.rules}</td>
          <td><${UserActions} user=${user}/></td>
        </tr>`)}
    </tbody>
  </table>`

function Denials({ reply }) {
  const entries = reply.failed ? [] : reply.value.map(entry => Object.fromEntries(pairs(entry)))
  const address = entry => withoutPort(entry['client-info'].match(/ addr=(\S*)/)?.[1] || '')
  return html`
    <table id="denials" class="spaced">
      <thead>
        <tr><th><b>Denied requests</b></th><th>User</th><th class="wide-only">Client</th><th class="right">Count</th>
          <th class="right">Latest</th></tr>
      </thead>
      <tbody>
        ${entries.map(entry => html`
          <tr>
            <td class="wrap">
              ${REASONS[entry.reason] || entry.reason}
              ${entry.reason != 'auth' && html` <span class="mono">${entry.object}</span>`}
            </td>
            <td class="wrap">${entry.username}</td>
            <td class="wide-only">${address(entry)}</td>
            <td class="right">${formatCount(entry.count)}</td>
            <td class="right">${formatSeconds(+entry['age-seconds'])} ago</td>
          </tr>`)}
        ${!entries.length && html`
          <tr><td class="muted wrap" colspan="5">${reply.failed ? reply.text : 'ACL LOG is empty.'}</td></tr>`}
      </tbody>
    </table>`
}

export function Users() {
  usePolling(2, refresh)
  if (!users.value) return null
  if (users.value.failed && /NOPERM|may read all keys/.test(users.value.text)) {
    return html`<${PermissionDenied} subject="users" requires="access to all keys and ACL LIST"/>`
  }
  if (users.value.failed) return html`<${ScreenHeader} summary="The users cannot be listed." hint=${users.value.text}/>`
  const list = users.value.value.map(parseUser)
  return html`
    <${ScreenHeader} summary=${plural(list.length, 'user') + '.'} hint="Users apply to all nodes">
      <${PrefillButton} command="ACL SETUSER ">Add or change a user…<//>
    <//>
    <${UserTable} list=${list}/>
    <${Denials} reply=${denials.value}/>`
}
