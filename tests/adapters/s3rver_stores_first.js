// Loaded before s3rver. That answers a PUT when it has read the bytes, not when it has written
// them, so that a GET right after may find a shorter object. S3 does not: here the answer waits.
const fs = require('fs');
const Store = require('../e2e/clients/node_modules/s3rver/lib/stores/filesystem');

const put = Store.prototype.putObject;
Store.prototype.putObject = async function (object) {
  const stored = await put.call(this, object);
  const file = this.getResourcePath(object.bucket, object.key, 'object');
  const size = () => fs.promises.stat(file).then(found => found.size, () => -1);
  while ((await size()) !== stored.size) await new Promise(wake => setTimeout(wake, 1));
  return stored;
};
