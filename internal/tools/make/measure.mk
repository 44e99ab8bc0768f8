# Measurements of how well and how fast coup finds bugs.

.PHONY: benchmark benchmark-triage benchmark-search calibrate track-record etcd-bugs bench bench-checkers \
  bench-commands bench-images

# The commit of coup that the benchmark compares against; empty for none.
BASELINE ?= 04ec85d7
# Takes hours. MEASURE="-bugs NAME -seeds 1" selects a subset.
benchmark: build ## test the default run against each bug in benchmark/ and compare with BASELINE
ifneq ($(BASELINE),)
	rm -rf bin/baseline && mkdir bin/baseline && git archive $(BASELINE) | tar -x -C bin/baseline
	cd bin/baseline && go build -o ../coup-baseline ./cmd/coup && cd .. && rm -rf baseline
endif
	cd benchmark && go build -o bin/ ./cmd/... && bin/measure $(if $(BASELINE),-baseline ../bin/coup-baseline) -overhead
ifeq ($(MEASURE),)
	cd benchmark && bin/measure $(if $(BASELINE),-baseline ../bin/coup-baseline) -throughput
	cd benchmark && go test -c -o bin/sim.test . && bin/measure -simulate -coup bin/sim.test -throughput
endif
	cd benchmark && bin/measure $(if $(BASELINE),-baseline ../bin/coup-baseline) -duration $(DURATION) $(MEASURE)

# Takes about two hours, and resumes if interrupted.
benchmark-triage: build ## replay and minimize the failures that the default run finds in benchmark/, with two seeds per bug
	cd benchmark && go build -o bin/ ./cmd/... && bin/measure -triage -keep bin/triage -seeds 2 -duration $(DURATION) $(MEASURE)

SEARCH_BUGS ?= snapshot-not-synced+torn-tail-fatal+leader-read-unconfirmed+fail-on-leader-change+read-before-recovery
benchmark-search: build ## run --keep-going for ten minutes on a node in benchmark/ that has all of SEARCH_BUGS, and list the distinct failures
	cd benchmark && go build -o bin/ ./cmd/...
	cd benchmark && { ../bin/coup run --system system.toml --env netns --node-flag=-bug=$(SEARCH_BUGS) --keep-going --duration 10m; [ $$? = 1 ]; }

# Takes about two hours; needs sudo, Docker, Redis and PostgreSQL. FLAGS='-simulations 1000 -verify 1 -idle 7 -busy 0' runs a sample.
calibrate: build ## count the false alarms of simulations, verify and default runs on correct systems, from fresh seeds
	go -C benchmark build -o bin/ ./cmd/benchnode
	go build -o bin/ ./internal/testing/calibrate
	$(if $(filter 0,$(shell id -u)),,sudo -E -H env "PATH=$(PATH)") bin/calibrate $(FLAGS)

# DEFAULT=1 also tries the default run.
track-record: build ## reproduce known bugs of other products, or only BUG=ID, and update docs/track-record.md
	go build -o bin/trackrecord ./internal/testing/trackrecord
	go -C benchmark build -o bin/ ./cmd/benchnode
	bin/trackrecord -tries $(or $(TRIES),3) -results "$(RESULTS)" $(if $(DEFAULT),-default -duration $(or $(FOR),10m) -seed $(or $(SEED),1)) $(if $(BUG),-only $(BUG),-keep bin/track-record.jsonl) -write docs/track-record.md

etcd-bugs: build ## count the known bugs of etcd that default searches find in three old releases; FOR=30m for each
	go build -o bin/scorecard ./internal/testing/scorecard
	bin/scorecard -require 10 -duration $(or $(FOR),30m) -results "$(or $(RESULTS),results/etcd-bugs-$(shell date +%s))" internal/testing/scorecard/etcd.toml

# Writes docs/node/performance.md and docs/evidence.md.
bench: build ## measure raftnode, the simulator, the checkers, the pages and the power-loss file system
	$(MAKE) browser-tests COUP_PAGE="$(CURDIR)/results/performance.md"
	bin/coup bench --env netns --nodes 5 --clients 32 --write docs/node/performance.md
	bin/coup bench --env netns --disks etcd $$(command -v patroni >/dev/null && echo --disks examples/patroni/asynchronous.toml) --clients 8 --duration 4s --write docs/evidence.md
	cd raftlab/bench && go build -trimpath -o ../../bin/peers .
	bin/peers --secure --kills 0 --idle 0 --nodes 3 --clients 64 --write results/performance.md
	bin/peers --sessions 10000 --clients 0 --kills 0 --idle 0 --nodes 3 --duration 20s --products raftnode --write docs/node/performance.md
	bin/coup bench --env sim --write docs/node/performance.md
	bin/coup bench --checkers --write docs/evidence.md

bench-checkers: build ## measure how long histories take to check, compared with Porcupine; writes docs/evidence.md
	bin/coup bench --checkers --operations 10000000 --write docs/evidence.md
	bin/coup bench --run --write docs/evidence.md
	go test ./checker/internal/consistency -run '^$$' -bench Scaling -benchtime 3x

# Takes about ten minutes. COMMANDS=check selects some.
bench-commands: ## time the commands on inputs of the usual size, and of ten times that size
	go test ./internal/testing/waits -run '^$$' -bench 'Commands/$(COMMANDS)' -benchtime 1x -timeout 1h

# CASES selects them, e.g. CASES='sqlite ovsdb' FOR=2m FLAGS='--seed 2'; needs root and their packages.
bench-images: build ## print the figures of ten minutes of crash images per product
	$(if $(filter benchmark,$(CASES)),go -C benchmark build -o bin/ ./cmd/benchnode)
	$(if $(CASES),,COUP_LONG_DISK_TESTS=1 go test ./cluster/powerfs -count=1 -v -run TestRecordingOverhead)
	python3 internal/run/crashimage/measure.py --duration $(or $(FOR),10m) $(FLAGS) $(or $(CASES),postgresql mariadb)
