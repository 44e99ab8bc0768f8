// A job scheduler with deliberate bugs. Usage: sched BUG NUMBER STYLE.
use std::{env, fs, io, process, thread};

struct Scheduler { ready: Vec<usize>, parent: Option<usize> }

impl Scheduler {
    fn retry(&mut self) -> usize { self.ready.pop().unwrap() }
    fn cancel(&self, id: usize) -> usize { *self.ready.get(id).unwrap() }
    fn inherit(&self) -> usize { self.parent.unwrap() }
    fn next(&self, i: usize) -> usize { self.ready[i] }
    fn steal(&self, i: usize) -> usize { self.ready[i / 2] }
}

fn weekday(fields: &[u8]) -> usize { fields[4] as usize }

fn fatal(style: &str, step: &str, path: &str, err: io::Error) -> ! {
    match style {
        "json" => eprintln!(r#"{{"level":"ERROR","fields":{{"message":"{} {}: {}"}}}}"#, step, path, err),
        "color" => eprintln!("\x1b[31mERROR\x1b[0m {} {}: {}", step, path, err),
        _ => eprintln!("ERROR {} {}: {}", step, path, err),
    }
    process::exit(1)
}

fn serve(bug: &str, n: usize, style: &str) -> usize {
    let mut s = Scheduler { ready: vec![], parent: None };
    let path = format!("spool/{:06}.job", n);
    match bug {
        "retry" => s.retry(),
        "cancel" => s.cancel(n),
        "inherit" => s.inherit(),
        "next" => s.next(n),
        "steal" => s.steal(n),
        "weekday" => weekday(&[0; 4][..n % 4]),
        "load" => fatal(style, "cannot load", &path, fs::read(&path).unwrap_err()),
        "lease" => fatal(style, "cannot renew the lease of", &path, fs::metadata(&path).unwrap_err()),
        _ => fatal(style, "cannot commit", &path, fs::rename("spool/tmp", &path).unwrap_err()),
    }
}

fn main() {
    let args: Vec<String> = env::args().collect();
    let n = args[2].parse().unwrap();
    println!("INFO scheduling {} jobs", n);
    if args[3] == "thread" || args[3] == "wrapped" {
        let worker = thread::Builder::new().name(format!("worker-{}", n % 8));
        worker.spawn(move || serve(&args[1], n, &args[3])).unwrap().join().expect("worker failed");
    } else {
        serve(&args[1], n, &args[3]);
    }
}
