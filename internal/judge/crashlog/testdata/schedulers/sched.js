// A job scheduler with deliberate bugs. Usage: sched.js BUG NUMBER STYLE.
const fs = require('fs');
const path = require('path');

class Scheduler {
  jobs = new Map();
  ready = Buffer.alloc(8);
  retry(id) { this.jobs.get(id).tries++; }
  cancel(id) { this.jobs.get(id).tries--; }
  inherit(id) { return [{ id }].map((job) => job.parent.tries); }
  next(i) { return this.ready.readUInt32BE(i * 4); }
  steal(i) { return this.ready.readUInt32BE(i * 2); }
  weekday(day) { this.ready.writeUInt8(day * 100); }
  load(id) { return fs.readFileSync(path.resolve(`spool/${id}.job`)); }
  lease(id) { fs.writeFileSync(path.resolve(`spool/${id}.job`), ''); }
  async commit(id) { await fs.promises.rename(`spool/${id}.tmp`, `spool/${id}.job`); }
}

const [bug, n, style] = process.argv.slice(2);
async function serve() {
  try {
    await new Scheduler()[bug](Number(n));
  } catch (err) {
    if (style === 'wrapped') throw new Error(`request ${n} failed`, { cause: err });
    if (style === 'json') {
      const { name: type, message, stack } = err;
      console.log(JSON.stringify({ level: 60, time: Date.now(), err: { type, message, stack }, msg: 'stopping' }));
    } else if (style === 'color') {
      console.dir(err, { colors: true });
    } else {
      throw err;
    }
    process.exit(1);
  }
}
console.log(`INFO scheduling ${n} jobs`);
if (style === 'thread') setTimeout(serve); else serve();
