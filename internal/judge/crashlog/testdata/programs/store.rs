// Crashes with the bug in its first argument. See record.py for the others.
use std::{env, fs, thread};

fn last_term(log: &[usize]) -> usize { *log.last().unwrap() }
fn last_vote(log: &[usize]) -> usize { *log.last().unwrap() }
fn append(n: usize, key: &str) { panic!("the log has a gap at {n} before key {key:?}") }
fn commit(n: usize) { assert!(n < 3) }
fn install(n: usize) { assert_eq!(n, 3, "snapshot index differs") }
fn manifest(dir: &str) { fs::read(format!("{dir}/MANIFEST")).expect("read the manifest"); }

struct Guard;
impl Drop for Guard {
    fn drop(&mut self) { panic!("dropped with pending writes") }
}

fn run(a: Vec<String>) -> Result<(), String> {
    let n = a[3].parse().unwrap();
    match a[1].as_str() {
        "term" => println!("{}", last_term(&[])),
        "vote" => println!("{}", last_vote(&[])),
        "gap" => append(n, &a[2]),
        "commit" => commit(n),
        "install" => install(n),
        "manifest" => manifest(&a[4]),
        "nested" => {
            let _guard = if a[5] == "0" { Some(Guard) } else { None };
            panic!("peer {} voted twice in term {n}", a[2])
        }
        _ => return Err(format!("segment {}/{n}.seg is truncated", a[4])),
    }
    Ok(())
}

fn main() -> Result<(), String> {
    let a: Vec<String> = env::args().collect();
    if a[5] != "1" {
        return run(a);
    }
    thread::Builder::new().name(a[2].clone()).spawn(|| run(a)).unwrap().join().unwrap()
}
