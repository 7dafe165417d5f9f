// Uses sqlited through rqlite-js, and fails if a result is wrong.
//
//   node rqlite.js URL
//
// rqlite-js needs @babel/runtime without declaring it, so package.json lists that package too.

'use strict';
const assert = require('node:assert/strict');
const { buffer } = require('node:stream/consumers');
const { BackupApiClient, DataApiClient, StatusApiClient } = require('rqlite-js');

async function main(url) {
  assert.equal((await new StatusApiClient(url).status()).body.store.ready, true);

  const data = new DataApiClient(url);
  const written = await data.execute([
    'CREATE TABLE fruit(id INTEGER PRIMARY KEY, name TEXT UNIQUE)',
    ['INSERT INTO fruit(name) VALUES(?)', 'apple'],
  ], { transaction: true });
  assert.equal(written.getFirstError(), undefined);
  assert.equal(written.get(1).getLastInsertId(), 1);
  const duplicate = await data.execute("INSERT INTO fruit(name) VALUES('apple')");
  assert.match(duplicate.getFirstError().message, /UNIQUE/);

  const backups = new BackupApiClient(url);
  const file = await buffer(await backups.backup());
  assert.equal((await data.execute('DELETE FROM fruit')).get(0).getRowsAffected(), 1);
  await buffer(await backups.load(file, 'dump'));
  assert.deepEqual((await data.query('SELECT * FROM fruit')).toArray(), [{ id: 1, name: 'apple' }]);
}

main(process.argv[2]).catch((error) => {
  console.error(error);
  process.exit(1);
});
