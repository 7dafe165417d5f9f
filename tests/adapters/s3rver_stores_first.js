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

// S3 answers any range of an empty object with 416. s3rver announces one byte, and never sends it.
const get = Store.prototype.getObject;
Store.prototype.getObject = async function (...request) {
  const object = await get.apply(this, request);
  if (object && object.range && object.content && object.size === 0) {
    object.content.destroy();
    object.content = null;
  }
  return object;
};
