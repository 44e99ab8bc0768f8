//go:build linux

package manual

// A rule adapts the commands that it matches. All matching rules apply, in order. Because the last value of a flag
// counts, a later rule can override the flags of an earlier one, as it can override exits and prints.
//
// The shell functions that the rules call are in testdata/fixtures.sh.
type rule struct {
	match   string   // a regular expression for "PAGE: COMMAND # COMMENT"
	unless  string   // a regular expression for exceptions to match
	fixture string   // a script that runs once for the page, before the first command that matches
	replace []string // pairs of old and new text
	in      string   // the directory, below the page's own, in which the page tells its reader to work
	add     string   // arguments to append
	exits   []int    // the acceptable exit codes
	prints  string   // a regular expression that the output must match

	mayMeetBug bool // it may also fail, if package incidental knows the bugs behind all of its failures

	needs  string // a script that fails on a machine that cannot run the command, which is then skipped
	partly string // why only a part of the command runs
	skip   string // why the command never runs
}

var (
	pass      = []int{0}
	violation = []int{1}
	// A shortened run may have too little time for its faults, and is then inconclusive.
	noFailure = []int{0, 2}
	// A shortened run of a faulty system may miss the bug.
	mayViolate = []int{0, 1, 2}
)

const (
	simulated = `--env sim|--like`
	finding   = `|^docs/findings/`
	shortSoak = "--rate 30 --duration 20s --window 10s --faults kill-leader --interval 3s"
)

var rules = []rule{
	// Commands that are skipped, or that run only in part.
	{match: `guides/endpoints.md: `, skip: "it needs a running database; make endpoint-tests starts its own"},
	{match: `guides/kubernetes.md: `, skip: "TestTheGuideInKubernetes runs it"},
	{match: `reproduce.md: git bisect`, skip: "TestFromAFailureToItsCommitInNamespaces runs it"},
	{match: `reproduce.md: \$ `, skip: "TestAFailedRunIsExplained runs it and compares its output"},
	{match: `: coup (soak --window|scenario --diagram|batch --profile)$`, skip: "the text only names a flag"},
	{match: `: coup (runs prune|report --bug-report)$`, skip: "the text omits the arguments"},
	{match: `--profile campaign`, add: "--print", partly: "the campaign builds and downloads many products"},
	{match: `--system \S+@trixie|rabbitmq_flags.py`, needs: `command -v mmdebstrap && [ "$(id -u)" = 0 ]`},
	{match: `--system mariadb`, unless: `@trixie`, needs: "installed mariadb/repeatable-read"},
	{match: `--system dqlite`, needs: "installed dqlite"},
	{match: `--system patroni`, needs: "installed patroni/asynchronous"},
	{match: `--system postgresql`, needs: "installed postgresql/serializable"},
	{match: `--system zookeeper`, needs: "installed zookeeper"},
	{match: `--system (redis/|NAME|sentinel)|track-record BUG`, needs: "installed redis"},
	{match: `containers.md: |--env docker|--disk-helper`, needs: "docker info"},
	{match: `hosts.md: `, needs: "machines 1 true"},
	{match: `--system etcd.toml`, needs: "command -v etcd"},

	// Shorter runs. Commands with a stated verdict get the time that they need to reach it.
	{match: `coup run `, unless: simulated + finding, add: "--rate 30 --duration 12s --overtime 3s", exits: noFailure},
	{match: `coup run .*--faults`, unless: simulated + finding + `|--faults default`,
		add: "--warm-up 1s --interval 3s"},
	{match: `coup run .*(--dry-run|--faults none)`, exits: pass},
	{match: `guides/sql.md: coup run `, exits: mayViolate},
	{match: `# PASS`, add: "--overtime 1m", exits: pass},
	{match: `# VIOLATION`, add: "--duration 1m --interval 7s --stop-at-violation", exits: violation},
	{match: `coup soak --system`, add: shortSoak, exits: noFailure},
	{match: `coup sweep --seeds [1-9]`, add: "--seeds 10"},
	{match: `coup sweep .*--shard`, add: "--seeds 16"},
	{match: `coup sweep .*--budget 10m`, add: "--budget 2s"},
	{match: `coup sweep --env`, add: "--seeds 1 --ops 1000", exits: noFailure},
	{match: `coup (explore|shrink --first)`, add: "--budget 2s"},
	{match: `coup explore`, exits: noFailure, prints: "no violation"},
	// A batch needs 40 seconds for each cell, so only one or two cells run.
	{match: `--profile nightly --budget`, add: "--shard 5/16 --budget 50s", exits: noFailure},
	{match: `--profile nightly.toml`, add: "--shard 2/2 --budget 50s", exits: noFailure},
	{match: `--profile nightly --shard`, add: "--budget 100s", exits: noFailure},
	{match: `coup serve`, replace: []string{"coup", "timeout --preserve-status -s INT 3 coup"},
		add: "--listen 127.0.0.1:0", prints: `http://127\.0\.0\.1:\d+`},

	// The findings run as printed. A coup command may miss its bug, but a script must show it.
	{match: `findings/.*: coup run `, exits: []int{0, 1, 2, 3}, prints: `(?m)^(PASS|VIOLATION|INCONCLUSIVE|UNAVAILABLE) `},
	{match: `nats-vote.md: coup run `, add: "--duration 1m", partly: "the bug takes hours to show"},
	{match: `findings/.*: coup run .*--keep-going --duration`, add: "--duration 1m", partly: "it is a long search"},
	{match: `: sudo docs/findings/`, needs: "as_root true", replace: []string{"sudo ", `shows_bug "$ROOT"/`}},
	{match: `findings/(README.md|tarantool-)`, needs: "installed tarantool"},
	{match: `findings/openldap-`, needs: "installed openldap"},
	{match: `findings/ovsdb-`, needs: "installed ovsdb"},
	{match: `findings/rabbitmq-`, needs: "installed rabbitmq/quorum"},
	{match: `rabbitmq_flags.py`, fixture: "debian_13 rabbitmq-server,python3-pika",
		replace: []string{"shows_bug ", "shows_bug ./in-debian-13 "}},
	{match: `findings/postgresql-`, needs: "installed postgresql/sql"},
	{match: `findings/kine-`, needs: "installed kine/put"},
	{match: `findings/ceph-`, needs: "installed ceph && command -v ceph"},
	{match: `--nodes N `, replace: []string{"NAME", "redis", "--nodes N", "--nodes 1"}, add: "--duration 20s"},
	{match: `mariadb_\w+.py`, needs: "installed mariadb/snapshot"},
	{match: `dqlite_\w+.py`, needs: "installed dqlite"},
	{match: `(ovsdb_join|dqlite_\w+|\w+_first_(start|pages)|mariadb_tc_log|nats_(checksum|update)).py`,
		needs: "command -v strace"},
	{match: `findings/(nats-checksum|dragonboat-first-start).md`, fixture: "checkout"},
	{match: `litefs_\w+.py`, needs: "command -v fusermount3"},

	// Commands that need a checkout, which they may write to.
	{match: `: make |bin/(coup|peers)|go run |coup mutants|--write docs/|-o docs/|(simulate|benchmark).md: `,
		fixture: "checkout"},
	{match: `crash-signatures.md: go test`, fixture: "checkout"},
	{match: `coup mutants`, add: "changes-voters-at-once"},
	{match: `coup mutants --env (netns|sim --proofs)`, replace: []string{"changes-voters-at-once", "log-not-synced"}},
	{match: `coup mutants --env sim --seed`, add: "--budget 6s --benign-seeds 5"},
	{match: `make mutants`, add: "MUTANTS=log-not-synced ENV=netns"},
	{match: `make track-record BUG=raft `, add: "BUG=raft-early-read FOR=1m", partly: "the whole set takes hours"},
	{match: `make sweep-whole`, add: "SEEDS=2"},
	{match: `make module`, replace: []string{"../coup-module", `"$TMPDIR/coup-module"`}},
	{match: `make benchmark`, replace: []string{`-bugs none -seeds 50`, `-bugs none -seeds 1`,
		`-baseline-duration 150s`, `-baseline-duration 20s`, `-bugs held-out`, `-bugs lease-in-ticks -seeds 1`,
		`"-seeds 1`, `"-bugs lease-in-ticks -seeds 1`, `= -seeds 1`, `= -bugs lease-in-ticks -seeds 1`,
		`-seeds 2`, `-bugs lease-in-ticks -seeds 1`, `-first 4`, `-bugs snapshot-not-synced -seeds 1`},
		add: "BASELINE=HEAD DURATION=20s"},
	{match: `make benchmark #`, add: `MEASURE="-bugs lease-in-ticks -seeds 1"`},
	{match: `benchmark.md: (go|\S*bin/)`, unless: `BenchmarkEntries`, in: "benchmark"},
	{match: `benchmark.md: \.\./bin/coup`, exits: mayViolate},
	{match: `benchmark.md: .*--stop-at-violation`, add: "--duration 2m --rate 200 --interval 7s", exits: violation},
	{match: `bin/measure`, add: "-bugs snapshot-not-applied -seeds 1", prints: "snapshot-not-applied"},
	{match: `bin/sim.test -test`, add: "-budget 2s", prints: "PASS"},
	{match: `bin/peers`, fixture: "make peers && mkdir profiles", replace: []string{"DIR", "profiles"},
		add: "--nodes 3 --rounds 1 --duration 1s"},
	{match: `bin/peers .*etcd`, fixture: "go build -C raftlab/bench -o ../../bin/etcd go.etcd.io/etcd/server/v3",
		add: "--idle 2s"},
	{match: `go run ./internal/testing/liars`, add: "--duration 12s --warm-up 1s --interval 3s", exits: violation},
	{match: `go mod edit`, fixture: "module_beside_checkout", in: "user/mine"},

	// Placeholders, and files that the reader is expected to have.
	{match: `coup init`, unless: `--ci`, replace: []string{"coup init", "rm -f coup.toml coup_* && coup init"}},
	{match: `--system coup.toml`, fixture: "rm -f coup.toml coup_* && coup init"},
	{match: `^README.md: coup run #.*Redis`, needs: "installed redis"},
	{match: `(mine|mystore|store|nightly)\.toml`, fixture: "correct_store mine mystore store next"},
	{match: `coup (systems|run --system) NAME`, replace: []string{"NAME", "redis"}},
	{match: `coup faults NAME`, replace: []string{"NAME", "split"}},
	{match: `coup explain NAME`, replace: []string{"NAME", "inconclusive"}},
	{match: `--seed (N|SEED)$`, replace: []string{"--seed N", "--seed 1", "SEED", "1"}},
	{match: `--like SEED`, replace: []string{"SEED", "1 --env sim"}},
	{match: `--upgrade-to PATH`, replace: []string{"PATH", `"$ROOT/bin/raftnode"`}},
	{match: `(checking|jepsen).md: |guarantees.md: coup check`, fixture: "histories"},
	{match: `bad.jsonl`, fixture: `shown '"invoke"' >bad.jsonl`, exits: violation},
	{match: `--profile nightly.toml`, fixture: "shown '[[cells]]' >nightly.toml"},
	{match: `batch --resume`, fixture: "interrupted_batch"},
	{match: `coup merge shard-1`, fixture: "shards"},
	{match: `soak --resume`, exits: noFailure,
		fixture: "interrupt 5 coup soak --system mystore.toml " + shortSoak},
	{match: `results.md: `, fixture: "stored_runs"},
	{match: `scenarios.md: .*my.txt`, fixture: "shown 'cluster of' >my.txt"},
	{match: `cutoff.txt`, fixture: `printf 'cluster of 3\ntick 30\nsave cutoff.txt A title.\n' | coup repl`},
	{match: `shrink lost-write.txt`, fixture: "failing_scenario >lost-write.txt", prints: "I16"},
	{match: `action-log.md: .*FILE`, replace: []string{"FILE...", "results/runs/latest/nodes/*/actions.ndjson"}},

	// Pages with special systems.
	{match: `coup run .*--system (etcd|hashicorp)`, mayMeetBug: true},
	{match: `your-system.md: .*((single|careless).toml|go mod init)`, skip: "TestTheStoresOfPagesInNamespaces runs it"},
	{match: `reproduce.md: coup (report|logs|replay|bisect)`, fixture: "failed_run"},
	{match: `reproduce.md: coup replay`, exits: violation},
	{match: `reproduce.md: coup run --minimize`, exits: violation,
		add: "--system store.toml --node-flag=-bug=sync-on-timer --env netns --nodes 3 " +
			"--faults kill-all-syncing --warm-up 1s --interval 4s --rate 200"},
	{match: `simulate.md: `, fixture: "mkdir examples/raft/store && cp examples/raft/*.go examples/raft/store",
		in: "examples/raft", replace: []string{"MISTAKE=stale coup ", "MISTAKE=stale coup ", "coup ", "MISTAKE=stale coup "}},
	{match: `simulate.md: .*go test`, add: "; [ $? = 1 ]", replace: []string{"MISTAKE", "set +e; MISTAKE"},
		prints: `(?s)--- FAIL: TestSimulated.*report\.html`},
	{match: `simulate.md: .*coup (sweep|replay)`, exits: violation},
	{match: `--system (redis/sentinel|patroni/asynchronous)|system-file.md: .*sentinel.toml`, exits: mayViolate},
	{match: `--system zookeeper `, add: "--duration 20s --interval 7s --overtime 1m", exits: pass},
	{match: `--system zookeeper/no-sync`, add: "--duration 1m --interval 7s --stop-at-violation", exits: violation},
	{match: `system-file.md: .*sentinel.toml`, fixture: `cp "$ROOT"/systems/catalogue/redis/* .`, add: "--env netns"},
	{match: `containers.md: `, fixture: "redis_image"},
	{match: `--system shop.toml`, replace: []string{"coup ", "with_shop coup "}},
	{match: `hosts.md: coup`, replace: []string{"coup ", "machines 5 coup ", "a,b,c,d,e", "m1,m2,m3,m4,m5",
		"a,b,c", "m1,m2,m3"}},
	{match: `--system etcd.toml`, fixture: "etcd_service", replace: []string{"machines 5", "machines 3 ./with-etcd"}},
}
