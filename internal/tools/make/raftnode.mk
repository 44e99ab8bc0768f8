# Tests and benchmarks of raftnode.

.PHONY: sweep-whole sweep-coverage explore scenarios crash-tests mutants mutants-real peers bench-peers \
  bench-snapshot bench-start bench-recipes

sweep-whole: ## run SEEDS simulations of whole nodes in one process, including the server, timers, HTTP, gRPC and the bus
	COUP_WHOLE_SEEDS=$(SEEDS) go test ./raftlab/sweep/whole -count 1 -timeout 4h

# The line coverage of raftnode under both kinds of sweep. raftlab/sweep/unreached.txt explains each function that no sweep reaches.
# -coverpkg must include the main package, or the program writes no coverage data.
sweep-coverage: ## measure which lines of raftnode the sweeps cover; writes bin/sweep-coverage.html
	rm -rf bin/coverage && mkdir -p bin/coverage
	go build -cover -coverpkg=./raftnode/...,./cmd/coup -o bin/coup-coverage ./cmd/coup
	GOCOVERDIR=bin/coverage bin/coup-coverage sweep --seeds $(SEEDS) --faults all
	GOCOVERDIR=bin/coverage bin/coup-coverage sweep --seeds $$(( $(SEEDS) / 20 + 1 )) --faults all --store pebble
	for workload in documents set log lock watch ephemeral ; do \
	  GOCOVERDIR=bin/coverage bin/coup-coverage sweep --seeds $$(( $(SEEDS) / 50 + 1 )) --faults all --workload $$workload || exit 1 ; \
	done
	go tool covdata textfmt -i bin/coverage -o bin/coverage.txt
	COUP_WHOLE_SEEDS=$$(( $(SEEDS) / 20 + 1 )) go test ./raftlab/sweep/whole -count 1 -timeout 4h -coverpkg=./raftnode/... -coverprofile bin/coverage-whole.txt
	tail -n +2 bin/coverage-whole.txt >> bin/coverage.txt
	go tool cover -html bin/coverage.txt -o bin/sweep-coverage.html
	go tool cover -func bin/coverage.txt > bin/coverage-functions.txt
	@tail -n 1 bin/coverage-functions.txt
	@awk -f raftlab/sweep/unreached.awk raftlab/sweep/unreached.txt bin/coverage-functions.txt

explore: build ## explore all schedules of small clusters on the real Raft core; writes docs/node/explore.md
	bin/coup explore --all --write docs/node/explore.md

scenarios: build ## run all scenarios
	bin/coup scenario -q raftlab/scenario/testdata

# For example: make crash-tests SEEDS=20000
crash-tests: ## test SEEDS crashes of the store, and as many with failing file operations
	COUP_CRASH_SEEDS=$(SEEDS) go test -vet=off ./raftnode/store -run 'TestCrash$$|TestCrashOfTheState|TestErrorsAtEveryFileOperation' -v -timeout 2h

# MUTANTS=NAME selects bugs.
mutants: build ## check that each injected bug is caught, and that unmodified raftnode passes the same run
	bin/coup mutants --env sim --quick --seed 1 --benign-seeds 100 $(MUTANTS)
	bin/coup mutants --env netns $(or $(MUTANTS),acknowledged-too-early log-not-synced stale-read vote-not-persisted)

# Takes hours; writes results/mutants.md.
mutants-real: build ## test every externally visible injected bug on real nodes, also with replayed schedules
	bin/coup mutants --env $(ENV) --write results/mutants.md $(MUTANTS)
	bin/coup mutants --env $(ENV) --replay --write results/mutants.md $(MUTANTS)

peers: build
	cd raftlab/bench && go build -trimpath -o ../../bin/peers .

bench-peers: build ## benchmark raftnode and etcd alternately; writes docs/node/performance.md
	cd raftlab/bench && go build -trimpath -o ../../bin/etcd go.etcd.io/etcd/server/v3 && go build -trimpath -o ../../bin/peers .
	bin/peers --write docs/node/performance.md

bench-snapshot: peers ## measure sending a 1 GiB snapshot to a fourth node under load; writes docs/node/performance.md
	bin/peers --snapshot 1024 --clients 0 --kills 0 --idle 0 --nodes 3 --duration 20s --products raftnode --write docs/node/performance.md

bench-start: peers ## measure a node's start time with up to 10,000,000 keys; writes results/performance.md
	bin/peers --starts 100000,1000000,10000000 --value-size 61 --rounds 5 --clients 0 --kills 0 --idle 0 --products raftnode --write results/performance.md

# Writes results/performance.md.
bench-recipes: build ## measure how rolling restarts and growth affect clients, in namespaces and containers
	@for env in netns docker ; do for recipe in rolling-restart growth ; do \
	  bin/coup run --env $$env --recipe $$recipe --write results/performance.md || exit 1 ; \
	done ; done
