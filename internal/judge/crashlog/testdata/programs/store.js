// Crashes with the bug in its first argument. See record.py for the others.
const assert = require('assert'), fs = require('fs');
const [bug, key, n, dir, variant] = process.argv.slice(2);

class Store {
  entries = [];
  append() { return this.entries[n].term; }
  vote() { return this.entries[n].term; }
  meta() { return JSON.parse('{"term": 1, "vote": "n2"}'.slice(0, n % 20)); }
  segment() { return fs.readFileSync(`${dir}/${n}.seg`); }
  lease() { throw new Error(`no lease for key ${key} on 127.0.0.1:${n}`); }
  commit() { assert.strictEqual(Number(n), 3); }
}

if (variant === '0') new Store()[bug]();
setTimeout(async () => {
  try {
    new Store()[bug]();
  } catch (cause) {
    if (variant === '1') throw new Error('cannot start', { cause });
    console.log(JSON.stringify({ level: 60, err: { message: cause.message, stack: cause.stack }, msg: 'request failed' }));
    process.exit(1);
  }
});
