// The Backups screen: the period that can be restored, the events in it, and the audit log.
import { signal } from '@preact/signals'
import { html } from './html.js'
import { view, getJSON } from './state.js'
import { PrefillButton } from './command-line.js'
import { Details, FilterInput, ScreenHeader, usePolling } from './components.js'
import { formatDateTime, formatSeconds } from './format.js'

const FULL_ACCESS = 'This requires access to all keys and TROUPE STATS.'

// Each holds {value} or {error}, once there has been a response.
const archive = signal(null), audit = signal(null)
const filter = signal('')

const fetchInto = (result, path) => getJSON(path).then(
  value => { result.value = { value } },
  error => { result.value = { error: error.cause == 403 ? FULL_ACCESS : error.message } })

const dateTime = text => formatDateTime(Date.parse(text))

const CommandHint = ({ caption, command }) => command && html`
  <br/><span class="muted">${caption} <code>${command}</code></span>`

function Archive({ backup }) {
  usePolling(10, () => fetchInto(archive, '/archive'))
  const { value, error } = archive.value || {}, events = [...value?.events || []].reverse()
  const period = value && `${dateTime(value.oldest)} to ${dateTime(value.newest)}`
  return html`
    <div id="archive">
      <${Details} rows=${[
        ['Archive', backup.url],
        [value?.damage ? 'Points' : 'Restorable',
          period || (error ? html`<span class="text-warn">Unknown: ${error}</span>` : '…')],
        ['Damage', value?.damage && html`<span class="text-critical">${value.damage}</span>`],
      ]}/>
      ${events.length > 0 && html`
        <table class="spaced log">
          <thead><tr><th colspan="2"><b>Events in this period</b></th></tr></thead>
          <tbody>
            ${events.map(event => html`
              <tr>
                <td class="muted">${dateTime(event.time)}</td>
                <td class="wrap">
                  ${event.text}<${CommandHint} caption=${event.caption} command=${event.command}/>
                </td>
              </tr>`)}
          </tbody>
        </table>`}
    </div>`
}

function describeAction({ action, args = [], count, outcome_unknown: unknown }) {
  return [action.replace('|', ' ').toUpperCase(), ...args, count > 1 && `(${count} times)`,
    unknown && '(outcome unknown)'].filter(Boolean).join(' ')
}

function AuditLog() {
  usePolling(5, () => fetchInto(audit, '/audit'))
  const { value = [], error } = audit.value || {}
  const entries = value.filter(entry =>
    [entry.node, entry.user, entry.addr, describeAction(entry)].join(' ').toLowerCase()
      .includes(filter.value.toLowerCase()))
  return html`
    <div class="screen-header spaced">
      <h3>Audit log</h3><span class="muted">The latest entries of the nodes that are up</span>
      <${FilterInput} placeholder="Filter by action, user or node" filter=${filter}/>
    </div>
    <table id="audit" class="log">
      <tbody>
        ${entries.map(entry => html`
          <tr>
            <td class="muted">${dateTime(entry.time)}</td>
            <td class="wide-only">${entry.node}</td>
            <td class="wrap">
              <span class="mono">${describeAction(entry)}</span>
              <span class="muted">${entry.user && ' by user ' + entry.user}${entry.addr && ' from ' + entry.addr}</span>
            </td>
          </tr>`)}
        ${!entries.length && html`<tr><td class="muted wrap">${error || 'No entries.'}</td></tr>`}
      </tbody>
    </table>`
}

function summarize(backup) {
  if (!backup) return 'Backups are off.'
  if (!backup.point) return 'There is no restore point yet.'
  return `The newest restore point is ${formatSeconds(backup.age_ms / 1000)} old.`
}

export function Backups() {
  const { backup, standby, backup_unknown: unknown } = view.value
  if (unknown) {
    return html`
      <${ScreenHeader} summary="The state of backups is unknown."
        hint="The command troupe backup list reads an archive without the cluster"/>
      ${backup && html`<${Archive} key=${backup.url} backup=${backup}/>`}
      <${AuditLog}/>`
  }
  if (standby) {
    const lag = standby.point ? `is ${formatSeconds(standby.lag_seconds)} behind its source` : 'is loading'
    return html`
      <${ScreenHeader} summary=${`This standby ${lag}.`} hint="Its own backups begin when it is promoted"/>
      <${Archive} key=${backup.url} backup=${backup}/>
      <${AuditLog}/>`
  }
  const hint = backup ? `Backups are ${backup.state}${backup.reason ? ': ' + backup.reason : ''}` :
    'With a directory or an S3 bucket, the cluster can be restored to any point in time'
  return html`
    <${ScreenHeader} summary=${summarize(backup)} hint=${hint}>
      ${!backup && html`<${PrefillButton} command="CONFIG SET backup-url ">Turn on backups…<//>`}
    <//>
    ${backup && html`<${Archive} key=${backup.url} backup=${backup}/>`}
    <${AuditLog}/>`
}
