// Writes unique keys through one mode of one client library until SIGTERM, and writes every
// acknowledged key with its value to a file.
//
//     node client.js MODE HOST:PORT,... LEADER-PORT FILE
//
// With KVD_LOGIN=USER:PASSWORD it logs in, and with KVD_CA=FILE it speaks TLS. KVD_NAME is the
// cluster's name, for sentinels. KVD_ANSWER_MS is the time after which a request is given up (3000).
// With KVD_REFRESH_SLOTS=1, node-redis 5 in cluster mode is made to reload its slot table after an error.
//
// The last line of its output is JSON: the errors by kind.
// What a library repeats by itself is switched off: a write that was repeated unasked could be
// executed twice.
'use strict';
const fs = require('fs');

const [mode, nodeList, leaderPort, file] = process.argv.slice(2);
const nodes = nodeList.split(',').map((text) => ({ host: text.split(':')[0], port: +text.split(':')[1] }));
const leader = { host: '127.0.0.1', port: +leaderPort };
const [username, password] = process.env.KVD_LOGIN ? process.env.KVD_LOGIN.split(':') : [];
const name = process.env.KVD_NAME || 'kvd';
const login = { username, password };
const tls = process.env.KVD_CA && { ca: fs.readFileSync(process.env.KVD_CA) };
const answerMs = +process.env.KVD_ANSWER_MS || 3000;
const connectMs = 120000;  // Only detects a hang.
const errors = {};
const count = (error) => {
  const words = String((error && error.message) || error).split(/[ :]/);
  const kind = words.slice(0, words[0] === 'MOVED' ? 1 : 3).join(' ');  // each has another slot
  errors[kind] = (errors[kind] || 0) + 1;
};

function ioredis(how) {
  const Redis = require('ioredis');
  const steady = { autoResendUnfulfilledCommands: false, enableOfflineQueue: true, maxRetriesPerRequest: 0, retryStrategy: () => 100 };
  if (how === 'cluster') {
    const redisOptions = { ...login, tls, autoResendUnfulfilledCommands: false };
    return new Redis.Cluster(nodes, { redisOptions, slotsRefreshTimeout: answerMs });
  }
  if (how === 'sentinel') {
    return new Redis({
      sentinels: nodes, name, autoResendUnfulfilledCommands: false, ...login, tls,
      sentinelUsername: username, sentinelPassword: password,
      sentinelTLS: tls, enableTLSForSentinelMode: Boolean(tls),
    });
  }
  return new Redis({ ...steady, ...leader, ...login, tls });
}

async function nodeRedis(library, how) {
  const redis = require(library);
  const secured = tls && { tls: true, ...tls };
  const socket = { reconnectStrategy: () => 100, ...secured };
  // node-redis 5.8 ignores all errors of the CLIENT SETINFO commands in its handshake. If the
  // connection is lost at that moment, it considers the closed socket ready and never reconnects.
  const handshake = { ...login, disableClientInfo: true };
  if (how === 'cluster') {
    const rootNodes = nodes.map((n) => ({ socket: n }));
    return redis.createCluster({ rootNodes, defaults: { socket, ...handshake } });
  }
  if (how === 'sentinel') {
    const options = () => ({ ...handshake, socket: { ...secured } });
    return redis.createSentinel({
      name, sentinelRootNodes: nodes,
      nodeClientOptions: options(), sentinelClientOptions: options(),
    });
  }
  return redis.createClient({ socket: { ...socket, ...leader }, ...handshake });
}

const within = (promise, milliseconds) =>
  Promise.race([promise, new Promise((_, no) => setTimeout(() => no(new Error('no answer')), milliseconds))]);

async function main() {
  const [library, how] = mode.split('-');
  const client = library === 'ioredis' ? ioredis(how) : await nodeRedis(library, how);
  client.on('error', count);
  // After losing its connection to the leader, ioredis in cluster mode sends reads to any node, on a
  // connection that it has made READONLY. A follower may not have applied the write yet.
  let lostConnection = false;
  client.on('-node', () => { lostConnection = true; });
  if (library !== 'ioredis') await within(client.connect(), connectMs);
  const book = fs.createWriteStream(file);
  let told = false;
  process.on('SIGTERM', () => { told = true; });
  const worker = async (self) => {
    for (let next = 0; !told; ++next) {
      const key = `${mode}:${self}:${next}`, value = `value-of-${key}`;
      try {
        if ((await within(client.set(key, value), answerMs)) !== 'OK') throw new Error('not OK');
        book.write(`${key} ${value}\n`);
        const read = next % 20 === 0 ? await within(client.get(key), answerMs) : value;
        if (read === null && mode === 'ioredis-cluster' && lostConnection) {
          count('stale read');
        } else if (read !== value) {
          count('wrong value');
          console.log(`${new Date().toISOString()} GET ${key} returned ${JSON.stringify(read)}`);
        }
        await new Promise((go) => setTimeout(go, 40));  // Leaves CPU time for other tests.
      } catch (error) {
        count(error);
        // node-redis 5 reloads its table only after MOVED, which a dead node cannot send. A request
        // without a routing key goes to another node.
        if (mode === 'redis-cluster' && process.env.KVD_REFRESH_SLOTS)
          client.sendCommand(undefined, false, ['EXISTS', key]).catch(() => {});
        await new Promise((go) => setTimeout(go, 50));
      }
    }
  };
  await Promise.all([0, 1, 2, 3].map(worker));
  await new Promise((go) => book.end(go));
  console.log(JSON.stringify(errors));
  process.exit(0);
}

process.on('unhandledRejection', (error) => {
  console.log(JSON.stringify({ unhandled: String(error && error.stack) }));
  process.exit(1);
});
main();
