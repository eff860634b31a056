// A mailer on kafkajs, at least once with deduplication, and its test. Run it with `pykbroker run -- node mailer.js`.
import assert from 'node:assert/strict'
import kafkajs from 'kafkajs'

async function startMailer(brokers, sent) {
  const kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.ERROR })
  const consumer = kafka.consumer({ groupId: 'mailer', maxWaitTimeInMs: 100 })
  await consumer.subscribe({ topic: 'signups', fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ message }) => {
      const name = message.value.toString()
      if (!sent.includes(name)) sent.push(name)
    },
  })
  return consumer
}

async function kit(operation, body) {
  const request = { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) }
  const response = await fetch(`${process.env.PYKBROKER_HTTP_URL}/api/${operation}`, request)
  assert.ok(response.ok, await response.text())
}

await kit('produce', { topic: 'signups', value: 'ann' })
await kit('produce', { topic: 'signups', value: 'bob' })
const sent = []
const mailer = await startMailer(process.env.KAFKA_BOOTSTRAP_SERVERS.split(','), sent)
await kit('wait_until_consumed', { group: 'mailer', timeout: 30 })
await mailer.disconnect()
assert.deepEqual(sent, ['ann', 'bob'])
