// A message broker that crashes on request. Usage: broker BUG NUMBER DIRECTORY THREAD FORMAT
use std::{collections::HashMap, env, fs, io, process, sync::Mutex, thread};

#[derive(Debug)]
#[allow(dead_code)]
enum Error {
    Open { path: String, source: io::Error },
    Checksum { offset: usize, found: usize },
}

struct Broker {
    offsets: HashMap<usize, usize>,
    segments: Vec<usize>,
}

impl Broker {
    fn ack(&self, id: usize) -> usize {
        *self.offsets.get(&id).unwrap()
    }
    fn oldest(&self) -> usize {
        *self.offsets.values().min().unwrap()
    }
    fn segment(&self, n: usize) -> usize {
        self.segments[n]
    }
    fn expire(&self, n: usize) -> usize {
        self.segments[n - 1]
    }
}

fn locked(body: impl FnOnce() + Send) -> usize {
    let state = Mutex::new(0);
    thread::scope(|s| {
        let flusher = s.spawn(|| {
            let _guard = state.lock();
            body()
        });
        let _ = flusher.join();
    });
    state.into_inner().unwrap()
}

fn serve(bug: &str, n: usize, dir: &str) -> Result<usize, Error> {
    let b = Broker { offsets: HashMap::new(), segments: vec![0; n / 2] };
    let path = format!("{dir}/{n:08}.meta");
    Ok(match bug {
        "ack" => b.ack(n),
        "oldest" => b.oldest(),
        "segment" => b.segment(n),
        "expire" => b.expire(n),
        "flush" => locked(|| assert_eq!(b.segments.len(), n)),
        "balance" => locked(|| println!("{}", n / b.offsets.len())),
        "missing" => fs::read(&path).map_err(|source| Error::Open { path, source })?.len(),
        _ => return Err(Error::Checksum { offset: n, found: n * 7919 }),
    })
}

fn main() -> Result<(), Error> {
    let args: Vec<String> = env::args().collect();
    let n = args[2].parse().unwrap();
    eprintln!("\x1b[33m WARN\x1b[0m broker::peers: n2 is unreachable attempt={n}");
    if args[4] == "worker" {
        let worker = thread::Builder::new().name(format!("io-{n}")).spawn(move || serve(&args[1], n, &args[3]));
        worker.unwrap().join().unwrap_or_else(|_| process::exit(101))?;
    } else {
        serve(&args[1], n, &args[3])?;
    }
    Ok(())
}
