// ioredis finds its master by Sentinel.
const assert = require('assert')
const Redis = require('ioredis')

const client = new Redis({ sentinels: [{ host: '127.0.0.1', port: Number(process.argv[2]) }], name: 'mymaster' })
client.incr('js').then((n) => {
  assert.strictEqual(n, 1)
  client.disconnect()
  console.log('done')
})
