// The Clients screen: client connections, grouped by name, library, address or user.
import { signal } from '@preact/signals'
import { html } from './html.js'
import { runCommand } from './state.js'
import { CommandButton } from './command-line.js'
import { PermissionDenied, ScreenHeader, Tabs, usePolling } from './components.js'
import { capitalize, formatBytes, formatCount, formatSeconds, plural, withoutPort } from './format.js'
import { sumOf } from './lists.js'

const MAX_GROUPS = 200
const GROUP_KEYS = {
  name: client => client.name || '(unnamed)',
  library: client => client['lib-name'] || '(unknown)',
  address: client => withoutPort(client.addr),
  user: client => client.user,
}

const clients = signal([]), groupBy = signal('name'), denied = signal(false)

// parseClient parses a line of CLIENT LIST. A value may itself contain "=".
const parseClient = line => Object.fromEntries(line.split(' ').map(field => field.split(/=(.*)/s, 2)))

async function refresh() {
  const reply = await runCommand(['CLIENT', 'LIST'])
  denied.value = reply.failed && reply.text.includes('NOPERM')
  if (!reply.failed) clients.value = reply.value.trim().split('\n').map(parseClient)
}

// groupClients returns the largest groups first.
function groupClients() {
  const groups = new Map()
  for (const client of clients.value) {
    const name = GROUP_KEYS[groupBy.value](client)
    const group = groups.get(name) ||
      { name, ids: [], outputBytes: 0, idleSeconds: Infinity, hosts: new Set(), commands: new Map() }
    group.ids.push(client.id)
    group.outputBytes += +client.omem
    group.idleSeconds = Math.min(group.idleSeconds, +client.idle)
    group.hosts.add(withoutPort(client.addr))
    group.commands.set(client.cmd, (group.commands.get(client.cmd) || 0) + 1)
    groups.set(name, group)
  }
  return [...groups.values()].sort((a, b) => b.ids.length - a.ids.length).slice(0, MAX_GROUPS)
}

const topCommands = group => [...group.commands]
  .sort((a, b) => b[1] - a[1])
  .slice(0, 3)
  .map(([name]) => name.replace('|', ' ').toUpperCase())
  .join(', ')

const GroupRow = ({ group }) => html`
  <tr>
    <td class="wrap">${group.name}</td>
    <td class="right">${formatCount(group.ids.length)}</td>
    <td class="wide-only">${[...group.hosts].slice(0, 3).join(', ')}</td>
    <td class="mono wide-only">${topCommands(group)}</td>
    <td class="right wide-only">${formatBytes(group.outputBytes)}</td>
    <td class="right wide-only">${formatSeconds(group.idleSeconds)}</td>
    <td class="right">
      ${group.ids.length == 1 && html`<${CommandButton} command=${'CLIENT KILL ID ' + group.ids[0]}>Disconnect…<//>`}
    </td>
  </tr>`

export function Clients() {
  usePolling(2, refresh)
  if (denied.value) return html`<${PermissionDenied} subject="clients" requires="CLIENT LIST"/>`
  const groups = groupClients(), buffered = sumOf(groups, 'outputBytes')
  return html`
    <${ScreenHeader} summary=${plural(clients.value.length, 'client') + '.'}
        hint=${buffered ? `${formatBytes(buffered)} in output buffers` : 'All output buffers are empty'}>
      <${Tabs} label="Group by" options=${Object.keys(GROUP_KEYS)} selected=${groupBy}/>
      <${CommandButton} command="CLIENT PAUSE 10000 WRITE">Pause writes for 10 s<//>
    <//>
    <table>
      <thead>
        <tr>
          <th><b>${capitalize(groupBy.value)}</b></th><th class="right">Connections</th>
          <th class="wide-only">Hosts</th><th class="wide-only">Last command</th>
          <th class="right wide-only">Output buffer</th><th class="right wide-only">Idle</th><th></th>
        </tr>
      </thead>
      <tbody>${groups.map(group => html`<${GroupRow} key=${group.name} group=${group}/>`)}</tbody>
    </table>`
}
