// The form that creates a key.
import { useState } from 'preact/hooks'
import { html } from './html.js'
import { formatName, parseName } from './bytes.js'
import { Choice, Form } from './key-controls.js'
import { edit, readReplies, valueOf } from './key-requests.js'
import { COLLECTIONS } from './key-types.js'
import { addInputs } from './key-value.js'

// The entries have the same meaning as those of COLLECTIONS. The other types need options that only a command offers.
const NEW_TYPES = {
  string: { addFields: ['Value'], appends: true, add: ({ name }, value) => ['SET', name, value] },
  ...Object.fromEntries(['hash', 'list', 'set', 'zset', 'stream', 'array'].map(type => [type, COLLECTIONS[type]])),
  JSON: { addFields: ['Value'], appends: true, add: ({ name }, value) => ['JSON.SET', name, '$', value] },
}

// create creates a key with its first element, and fails if the key exists.
async function create(key, type, texts, seconds) {
  if (!/^([1-9]\d{0,11})?$/.test(seconds)) throw new Error('Not created: the TTL must be a positive integer.')
  const [typeReply] = await readReplies(key.db, [['TYPE', key.name]])
  if (valueOf(typeReply) != 'none') throw new Error('Not created: a key with this name already exists.')
  const commands = [type.add(key, ...addInputs(type, texts))]
  if (seconds) commands.push(['EXPIRE', key.name, seconds])
  await edit(key, commands, [typeReply])
}

// NewKey creates a key in the database db, and passes its name to onCreate as text.
export function NewKey({ db, onCreate, onCancel }) {
  const [typeName, setTypeName] = useState('string'), type = NEW_TYPES[typeName]
  const labels = ['Key', ...type.addFields, 'TTL in seconds (optional)']
  const submit = async (text, ...texts) => {
    if (!text) throw new Error('Not created: the key needs a name.')
    const name = parseName(text), seconds = texts.pop().trim()
    await create({ db, name }, type, texts, seconds)
    onCreate(formatName(name))
  }
  return html`
    <section id="new-key">
      <h3>New key in database ${db}</h3>
      <${Choice} options=${Object.keys(NEW_TYPES)} selected=${typeName} onSelect=${setTypeName}/>
      <${Form} fields=${Object.fromEntries(labels.map(label => [label, '']))} action="Create" submit=${submit}
        onCancel=${onCancel}/>
    </section>`
}
