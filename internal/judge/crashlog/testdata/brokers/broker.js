// A message broker that crashes on request. Usage: broker.js BUG NUMBER DIRECTORY THREAD FORMAT
const fs = require('fs');
const [bug, number, dir, thread, format] = process.argv.slice(2);

class Broker {
  consumers = new Map();
  ack(id) { return this.consumers.get(id).offset + 1; }
  lag(id) { return id - this.consumers.get(id).offset; }
  header(n) { return Buffer.alloc(n).readUInt32BE(n); }
  footer(n) { return Buffer.alloc(n).readUInt32BE(n - 2); }
  missing(n) { return fs.readFileSync(`${dir}/${n}.meta`); }
  catalog(n) { return JSON.parse(`{"base":${n},"end":`); }
}

function serve() {
  try {
    new Broker()[bug](Number(number));
  } catch (cause) {
    if (cause instanceof TypeError || cause instanceof RangeError) throw cause;
    throw new Error(`cannot recover partition ${number}`, { cause });
  }
}

if (format === 'json') {
  process.on('uncaughtException', (e) => {
    const stack = e.stack + (e.cause ? `\ncaused by: ${e.cause.stack}` : '');
    const err = { type: e.name, message: e.message, stack };
    console.error(JSON.stringify({ level: 60, time: Date.now(), err, msg: 'shutting down' }));
    process.exit(1);
  });
}
console.error('warn: n2 is unreachable', { attempt: Number(number) });
if (thread === 'worker') Promise.resolve().then(serve); else serve();
