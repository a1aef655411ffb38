// The Settings screen: an editor for CONFIG GET and CONFIG SET.
import { signal } from '@preact/signals'
import { html } from './html.js'
import { view, runCommand, getJSON } from './state.js'
import { CommandButton, runAndShow } from './command-line.js'
import { FilterInput, PermissionDenied, ScreenHeader, onEnter, usePolling } from './components.js'
import { quoteArgument } from './format.js'
import { pairs } from './lists.js'

const SECRET_NAMES = /pass|auth$|webhook/

const settings = signal([]), filter = signal(''), denied = signal(false)

const isModified = setting => setting.value != setting.default

async function refresh() {
  const [reply, descriptions] = await Promise.all([
    runCommand(['CONFIG', 'GET', '*']), getJSON('/settings').catch(() => ({})),
  ])
  denied.value = reply.failed && reply.text.includes('NOPERM')
  if (reply.failed) return
  settings.value = pairs(reply.value)
    .sort()
    .filter(([name]) => descriptions[name])
    .map(([name, value]) => ({ name, value, ...descriptions[name] }))
}

function notesFor(setting) {
  if (setting.ignored) return 'no effect: ' + setting.ignored
  return [
    isModified(setting) && 'default: ' + (setting.default || 'none'),
    setting.per_node && `applies only to ${view.peek().self}`,
    setting.fixed && 'cannot be changed at runtime',
  ].filter(Boolean).join('; ')
}

function SettingRow({ setting }) {
  const { name, value, fixed } = setting
  const save = async (newValue, input) => {
    const { failed } = await runAndShow(`CONFIG SET ${name} ${quoteArgument(newValue)}`)
    if (!failed) input.defaultValue = newValue
    refresh()
  }
  return html`
    <tr>
      <td class="mono">${isModified(setting) ? html`<b>${name}</b>` : name}</td>
      <td data-edit>
        <input class="mono" key=${value} aria-label=${name} type=${SECRET_NAMES.test(name) ? 'password' : 'text'}
          autocomplete="off" placeholder="none" defaultValue=${value} readOnly=${fixed} onKeyDown=${onEnter(save)}/>
      </td>
      <td class="muted wide-only wrap">${notesFor(setting)}</td>
    </tr>`
}

export function Settings() {
  usePolling(10, refresh)
  if (denied.value) return html`<${PermissionDenied} subject="settings" requires="CONFIG GET"/>`
  const all = settings.value
  const shown = all
    .filter(setting => setting.name.includes(filter.value))
    .sort((a, b) => isModified(b) - isModified(a) || !b.ignored - !a.ignored || a.fixed - b.fixed)
  return html`
    <${ScreenHeader} summary=${`${all.filter(isModified).length} of ${all.length} settings differ from their defaults.`}
        hint="Edit a value and press Enter. It applies to all nodes unless noted">
      <${FilterInput} placeholder="Filter by name" filter=${filter}/>
      <${CommandButton} command="CONFIG REWRITE">Save to config file<//>
    <//>
    <table class="settings">
      <tbody>${shown.map(setting => html`<${SettingRow} key=${setting.name} setting=${setting}/>`)}</tbody>
    </table>`
}
