# All development tasks for this repository. Run `make` without a target to list them.
SHELL := /bin/bash
.DEFAULT_GOAL := help
export CGO_ENABLED = 0

ENV      ?= auto
DURATION ?= 60s
SEEDS    ?= 1000
FUZZTIME ?= 10s

# Where make install puts the programs.
BINDIR = $(if $(PREFIX),$(DESTDIR)$(PREFIX)/bin,$(or $(shell go env GOBIN),$(shell go env GOPATH)/bin))

# Packages that start goroutines, and are tested under the race detector.
RACE = ./raftnode/actionlog ./raftnode/bus ./raftnode/client ./raftnode/faultfs ./raftnode/gossip ./raftnode/membership ./raftnode/failpoint ./raftnode/server \
  ./systems ./systems/etcd ./systems/file ./systems/hashicorp ./systems/nats ./systems/raftnode/... ./systems/conformance ./workload/... ./internal/run/runner/... ./internal/campaign/soak ./internal/campaign/search ./internal/run/crashimage ./internal/kubernetes/... ./nemesis/... ./cluster/... ./raftlab/sweep/whole ./raftlab/explore

.PHONY: help check docs build linux install dist module verify run soak sweep nightly scenarios fuzz test cluster-tests browser-tests agreement seeded-tests checker-mutants race lint manifests crash-tests mutants mutants-real bench bench-peers bench-checkers bench-snapshot bench-start bench-recipes track-record image clean

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# The flags of a release. Builds, tests and linters share them, so that each package is compiled once and the tests cover
# the shipped code. They are exported because some tests build programs. internal/version/flags.go explains them.
RELEASE_FLAGS = -trimpath -ldflags=-s -tags=grpcnotrace,nethttpomithttp2
build install linux check docs api test cluster-tests manual-tests seeded-tests checker-mutants crash-tests liars agreement \
  sweep-whole refresh-mutants kubernetes-tests: export GOFLAGS := $(strip $(GOFLAGS) $(RELEASE_FLAGS))
# The tag browser adds the tests that drive Chromium, whose library make test does not need to compile.
browser-tests lint: export GOFLAGS := $(strip $(GOFLAGS) $(RELEASE_FLAGS),browser)

# $(call packages-with,SUFFIX) lists the packages that have a test whose name ends in SUFFIX, a regular expression.
packages-with = $(sort $(dir $(shell grep -rlE --include='*_test.go' --exclude-dir=bin '^func Test[A-Za-z0-9_]*$(1)[^A-Za-z0-9_]' ./*)))

build: ## build the two static binaries into bin/
	go build -o bin/ ./cmd/...
	@test "$$(go env GOOS)" = linux || $(MAKE) --no-print-directory linux

# The Linux binaries that containers run if the host is not Linux. coup looks for them next to its own binary.
linux:
	@for program in coup raftnode ; do \
	  echo "go build -o bin/$$program-linux-$$(go env GOARCH)" ; \
	  GOOS=linux go build -o bin/$$program-linux-$$(go env GOARCH) ./cmd/$$program || exit 1 ; \
	done

install: build ## install the programs into PREFIX/bin, or where go install would, e.g. make install PREFIX=/usr/local
	mkdir -p "$(BINDIR)"
	install -m 755 bin/coup* bin/raftnode* "$(BINDIR)"

dist: ## build archives for Linux, macOS and Windows, Debian packages, images and checksums into dist/
	go run ./internal/tools/release

module: ## copy the repository to DIR under a fetchable module path, e.g. make module MODULE=example.org/you/coup DIR=../coup-module
	go run ./internal/tools/release/module -module "$(MODULE)" -out "$(DIR)"

verify: build ## test raftnode for a few seconds in the simulator, and for a minute on Docker or else in namespaces
	bin/coup sweep --seeds 100
	bin/coup verify --env $(ENV)

run: build ## run a test for DURATION, e.g. make run DURATION=10m ENV=netns
	bin/coup run --env $(ENV) --duration $(DURATION)

soak: build ## test one cluster for DURATION while its leaders exit and faults are injected, e.g. make soak DURATION=8h
	bin/coup soak --env $(ENV) --duration $(DURATION)

sweep: build ## run SEEDS short simulations on all cores, checking all invariants
	bin/coup sweep --seeds $(SEEDS)

.PHONY: sweep-whole sweep-coverage explore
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

docs: ## update the generated parts of the docs that need no measurement
	go test -vet=off ./raftnode/server ./internal/testing/liars ./raftlab/scenario -run 'UpToDate$$' -update
	go test -vet=off ./internal/tools/lint/forgotten -update
	go test -vet=off ./internal/command -run '^TestCommandLineReferenceIsUpToDate$$' -update

explore: build ## explore all schedules of small clusters on the real Raft core; writes docs/node/explore.md
	bin/coup explore --all --write docs/node/explore.md

PROFILE ?= nightly
nightly: build ## run the chaos batch PROFILE for DURATION, which is 4h by default
	bin/coup batch --profile $(PROFILE) --budget $(if $(filter file,$(origin DURATION)),4h,$(DURATION))

.PHONY: long-tests
long-tests: build ## run coup's own long tests, which take hours; writes results/mutants.md
	$(MAKE) manifests
	.ci/kernels
	$(MAKE) crash-tests SEEDS=10000
	$(MAKE) disk-tests
	$(MAKE) manual-tests
	$(MAKE) setup-tests
	$(MAKE) nights-test
	$(MAKE) endpoint-tests
	$(MAKE) throttled
	$(MAKE) fuzz FUZZTIME=1m
	$(MAKE) race RACE=./... COUP_WHOLE_SEEDS=12
	COUP_OUTSIDE=1 go test -count=1 -run Outside ./couptest ./internal/tools/release ./systems/builtin
	bin/coup sweep --env netns --first 1 --seeds 110 --workers 2 --faults all,disk,clock,messages,amnesia,unknown-members,superseded-snapshot --keep-going --failed-first --write results/mutants.md
	bin/coup sweep --env docker --first 1 --seeds 40 --faults all,disk,clock,messages,superseded-snapshot --keep-going --failed-first --write results/mutants.md
	.ci/bare $$(date +%j | awk '{print $$1 % 2 ? "bookworm" : "trixie"}')
	$(MAKE) kubernetes-tests

scenarios: build ## run all scenarios
	bin/coup scenario -q raftlab/scenario/testdata

# Search with git, because a CI job may keep its module cache inside the checkout.
fuzz: ## run every fuzz test for FUZZTIME
	@set -o pipefail ; git grep -o '^func Fuzz[A-Za-z]*' -- '*_test.go' | while IFS=: read -r file found ; do \
	  echo "$$(dirname $$file) $${found#func }" ; \
	  go test ./$$(dirname $$file) -run '^$$' -fuzz "^$${found#func }\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 10x || exit 1 ; \
	done

# Outside internal/tools/lint, the names of tests that compare a page or table with the code end in UpToDate.
# With CHECKED=1, make test and make lint omit what make check runs.
CHECK_PACKAGES = ./internal/tools/lint/... ./raftlab/mutants
check: ## find omissions in about a minute: a missing table row, an outdated page, an unrecorded public name, a patch that no longer applies, a line that is too long
	go test -vet=off $(CHECK_PACKAGES)
	go test -vet=off -run 'UpToDate$$' $(call packages-with,UpToDate)
	go -C internal/tools/lint/api run .

.PHONY: api
api: ## record new public Go names, so that make check protects them from now on
	go -C internal/tools/lint/api run . -update

# Many tests wait for timers, so two more packages and tests run at once than there are CPUs.
JOBS ?= $(shell expr `getconf _NPROCESSORS_ONLN || echo 2` + 2)
PACKAGES ?= $(if $(CHECKED),$(filter-out $(shell go list -e -find $(CHECK_PACKAGES)),$(shell go list -e -find ./...)),./...)
# Tests that start whole clusters in Docker or in network namespaces, or installed database servers.
CLUSTERS = (InDocker|InNamespaces|OnRealServers)
# Tests that open pages in a browser.
PAGES = InChromium$$
test: ## run all tests that need neither Docker nor root, or those of PACKAGES, e.g. make test PACKAGES=./nemesis
	go test -vet=off -p $(JOBS) -parallel $(JOBS) -skip '$(CLUSTERS)$$$(if $(CHECKED),|UpToDate$$)' $(PACKAGES)

cluster-tests: ## test faults on real clusters in containers and namespaces; a test that cannot run here is skipped with a reason
	go test -vet=off -timeout 20m -run '$(CLUSTERS)$$' $(call packages-with,$(CLUSTERS))

browser-tests: ## test the HTML pages and their speed in headless Chromium; skipped with a reason if it is missing. PICTURES=DIR saves screenshots
	COUP_PICTURES="$(abspath $(PICTURES))" COUP_PAGE="$(COUP_PAGE)" go test -vet=off -count=1 -timeout 20m -v -run '$(PAGES)' ./internal/present/web

.PHONY: endpoint-tests
endpoint-tests: ## test --endpoints against PostgreSQL, MariaDB and Redis on loopback; a test skips if its server is not installed
	COUP_ENDPOINT_TESTS=1 go test -vet=off -count=1 -timeout 20m ./internal/testing/failovers

.PHONY: setup-tests
setup-tests: ## test what coup reports for ordinary setup mistakes; needs sudo, curl, and the servers and drivers of the four protocols
	COUP_SETUP_TESTS=1 go test $(if $(filter 0,$(shell id -u)),,-exec 'sudo -E -H env "PATH=$(PATH)" GOFLAGS=-buildvcs=false') -vet=off -count=1 -timeout 30m -parallel 3 ./internal/testing/mistakes

.PHONY: nights-test
nights-test: build ## play 30 nightly batches on a small store whose bugs come and go; needs namespaces
	COUP_NIGHTS="$(CURDIR)/bin/coup" go test -vet=off -count=1 -timeout 90m ./internal/testing/nights

.PHONY: manual-tests
manual-tests: build ## execute the commands that the manual shows, with shortened runs; PAGE=guides-hosts selects pages
	COUP_MANUAL=1 go test -vet=off -count=1 -timeout 1h -v -parallel 4 -run '/$(PAGE)' ./internal/testing/manual

agreement: ## compare each fast checker with a brute-force search on over a million random histories; writes docs/evidence.md
	COUP_HISTORIES=100000 go test ./checker/register ./checker/model -count=1 -v -timeout 1h -run "TestBlocksAgreeWithSearches|TestRefusalsAgree|TestFrontierAgrees|TestModelsAgreeWithReferenceCheckers"
	COUP_HISTORIES=100000 go test ./checker/internal/consistency -count=1 -v -timeout 1h -run TestAgreesWithDefinitions
	COUP_HISTORIES=100000 COUP_PAGE=$(CURDIR)/docs/evidence.md go test ./checker/txn -count=1 -v -timeout 1h -run TestAgreesWithAllOrders

seeded-tests: ## run the tests that build raftnode or coup with an injected bug, which are too slow for make test; EVERY=3 runs a third of them, which the commit selects
	COUP_MUTANTS=$(or $(EVERY),1) go test -vet=off ./raftlab/mutants ./internal/command -count=1 -timeout 1h -run 'TestTestsCatchWhatNoRunShows|SeededBug$$'

checker-mutants: ## check that a test catches each bug that checker/testdata/mutants injects into the code that decides verdicts
	COUP_MUTANTS=1 go test ./raftlab/mutants -count=1 -v -timeout 3h -run TestCheckersMutants

race: ## test the concurrent packages under the race detector
	COUP_WHOLE_SEEDS=$(or $(COUP_WHOLE_SEEDS),4) CGO_ENABLED=1 go test -vet=off -race -short -timeout 2h $(RACE)

lint: ## run the linters for Go, Python, shell and workflows, check API compatibility, and type-check for other platforms
	@git ls-files --error-unmatch Makefile >/dev/null # outside a git checkout, no files would be linted
	$(if $(CHECKED),,$(MAKE) check)
	go mod tidy -diff
	cd raftlab/bench && go mod tidy -diff
	cd examples/raft && go mod tidy -diff
	cd internal/testing/durability/stores && go mod tidy -diff
	cd benchmark && go mod tidy -diff && go test -vet=off ./cmd/... ./node/...
	go vet ./...
	go tool staticcheck ./...
	staticcheck=$$(go tool -n staticcheck) && for module in internal/testing/durability/stores raftlab/bench examples/raft benchmark docs/findings/systems/dragonboat ; do (cd $$module && go vet ./... && $$staticcheck ./...) || exit 1 ; done
	cd internal/tools/lint/api && go mod tidy -diff && go vet . && go test -vet=off .
	.ci/lint-scripts
	go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12 .github/workflows/*.yml
	go run ./internal/tools/lint/platforms linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64

manifests: ## decode the manifests in deploy strictly with Kubernetes' own types, and test the alert rules if promtool is installed
	cd internal/tools/lint/kubernetes && go test .
	if command -v promtool ; then promtool test rules deploy/prometheus-rules.test.yaml ; fi

# The first use compiles Kubernetes, etcd and CloudNativePG into the user's cache.
.PHONY: kubernetes-tests
kubernetes-tests: build ## start a real Kubernetes cluster and run the acceptance tests on it; needs sudo and containerd. TESTS=Etcd selects tests, and FLAGS="-times 1 -duration 1m" shortens them
	go build -o bin/ ./internal/testing/liars ./internal/testing/kubetest/leasestore ./examples/stores/single
	go test -vet=off ./internal/testing/kubetest -count=1 -v -timeout 4h $(if $(filter 0,$(shell id -u)),,-exec $(CURDIR)/internal/testing/kubetest/sudo.sh) -run '$(TESTS)' -cluster new $(FLAGS)

.PHONY: disk-tests
disk-tests: ## test coup's file system against the durability model, real ext4 and XFS, and five real stores; needs sudo, sqlite3 and redis-server
	COUP_DISK_SEQUENCES=50000 go test ./cluster/powerfs -count=1 -v -timeout 1h -run 'TestPowerLossFollows'
	COUP_DISK_SEQUENCES=5000 COUP_LONG_DISK_TESTS=1 go test ./cluster/powerfs -count=1 -v -timeout 1h -run 'PlainDirectory|FourGiB'
	COUP_DISK_SEQUENCES=2000 go test $(if $(filter 0,$(shell id -u)),,-exec 'sudo -E') ./internal/testing/durability -count=1 -v -timeout 1h -run 'ModelAllows'
	cd internal/testing/durability/stores && go test -count=1 -v -timeout 1h .

.PHONY: bench-images
bench-images: build ## search the crash points of some products for ten minutes each, and print the figures of their crash images; CASES selects them, e.g. CASES='sqlite ovsdb' FOR=2m FLAGS='--seed 2'; needs root and their packages
	$(if $(filter benchmark,$(CASES)),go -C benchmark build -o bin/ ./cmd/benchnode)
	$(if $(CASES),,COUP_LONG_DISK_TESTS=1 go test ./cluster/powerfs -count=1 -v -run TestRecordingOverhead)
	python3 internal/run/crashimage/measure.py --duration $(or $(FOR),10m) $(FLAGS) $(or $(CASES),postgresql mariadb)

crash-tests: ## test SEEDS crashes of the store, and as many with failing file operations, e.g. make crash-tests SEEDS=20000
	COUP_CRASH_SEEDS=$(SEEDS) go test -vet=off ./raftnode/store -run 'TestCrash$$|TestCrashOfTheState|TestErrorsAtEveryFileOperation' -v -timeout 2h

# CELLS selects cases, such as run-netns/stale. FOR=2m sets a time limit, and DRAW=TEXT shuffles the cases with TEXT as the seed.
# PARALLEL=8 runs eight cases at once, which keeps two CPUs busy. SHARD=2/6 runs the second sixth of the cases.
.PHONY: liars
liars: ## check that each command that tests a cluster fails every faulty store and passes the correct one; takes hours; writes docs/evidence.md
	go test -vet=off ./internal/testing/liars -run TestEvidencePageIsUpToDate -update
	go test -vet=off ./internal/testing/liars -count=1 -timeout 24h -v -parallel $(or $(PARALLEL),2) -run 'TestLiars/$(CELLS)' -play -draw '$(DRAW)' -within '$(or $(FOR),0)' -shard '$(or $(SHARD),1/1)'

mutants: build ## check that each injected bug is caught, and that unmodified raftnode passes the same run; MUTANTS=NAME selects bugs
	bin/coup mutants --env sim --quick --seed 1 --benign-seeds 100 $(MUTANTS)
	bin/coup mutants --env netns $(or $(MUTANTS),acknowledged-too-early log-not-synced stale-read vote-not-persisted)

.PHONY: refresh-mutants
refresh-mutants: ## update the context of mutant patches after comments in the patched code have changed
	go run ./raftlab/mutants/refresh raftlab/mutants/*.patch checker/testdata/mutants/*.patch

mutants-real: build ## test every externally visible injected bug on real nodes, also with replayed schedules; takes hours; writes results/mutants.md
	bin/coup mutants --env $(ENV) --write results/mutants.md $(MUTANTS)
	bin/coup mutants --env $(ENV) --replay --write results/mutants.md $(MUTANTS)

bench: build ## measure node throughput without faults (also with TLS and many sessions), the simulator and the HTML pages into docs/node/performance.md, and the overhead of the power-loss file system into docs/evidence.md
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

bench-peers: build ## benchmark raftnode and etcd alternately; writes docs/node/performance.md
	cd raftlab/bench && go build -trimpath -o ../../bin/etcd go.etcd.io/etcd/server/v3 && go build -trimpath -o ../../bin/peers .
	bin/peers --write docs/node/performance.md

.PHONY: peers
peers: build
	cd raftlab/bench && go build -trimpath -o ../../bin/peers .

bench-snapshot: peers ## measure sending a 1 GiB snapshot to a fourth node under load; writes docs/node/performance.md
	bin/peers --snapshot 1024 --clients 0 --kills 0 --idle 0 --nodes 3 --duration 20s --products raftnode --write docs/node/performance.md

bench-start: peers ## measure a node's start time with up to 10,000,000 keys; writes results/performance.md
	bin/peers --starts 100000,1000000,10000000 --value-size 61 --rounds 5 --clients 0 --kills 0 --idle 0 --products raftnode --write results/performance.md

bench-recipes: build ## measure how rolling restarts and growth affect clients, in namespaces and containers; writes results/performance.md
	@for env in netns docker ; do for recipe in rolling-restart growth ; do \
	  bin/coup run --env $$env --recipe $$recipe --write results/performance.md || exit 1 ; \
	done ; done

# The commit of coup that the benchmark compares against; empty for none.
BASELINE ?= 68a2bfc4
.PHONY: benchmark
benchmark: build ## test the default run against each bug in benchmark/ and compare with BASELINE; takes hours. MEASURE="-bugs NAME -seeds 1" selects a subset
ifneq ($(BASELINE),)
	rm -rf bin/baseline && mkdir bin/baseline && git archive $(BASELINE) | tar -x -C bin/baseline
	cd bin/baseline && go build -o ../coup-baseline ./cmd/coup && cd .. && rm -rf baseline
endif
	cd benchmark && go build -o bin/ ./cmd/... && bin/measure $(if $(BASELINE),-baseline ../bin/coup-baseline) -duration $(DURATION) $(MEASURE)

.PHONY: calibrate
calibrate: build ## count the verdicts of 60 default runs of correct systems, and the rules behind them; takes over an hour; needs sudo, Docker, Redis and PostgreSQL. FLAGS='-idle 7 -busy 0' runs a sample
	go -C benchmark build -o bin/ ./cmd/benchnode
	go build -o bin/ ./internal/testing/calibrate
	$(if $(filter 0,$(shell id -u)),,sudo -E -H env "PATH=$(PATH)") bin/calibrate $(FLAGS)

.PHONY: throttled
throttled: build ## check that correct systems are not accused with 10% of a CPU, and pass with 30%; takes about 12 minutes; needs sudo
	cd benchmark && go build -o bin/ ./cmd/...
	.ci/throttled

.PHONY: benchmark-triage
benchmark-triage: build ## replay and minimize the failures that the default run finds in benchmark/, with two seeds per bug; takes about two hours, and resumes if interrupted
	cd benchmark && go build -o bin/ ./cmd/... && bin/measure -triage -keep bin/triage -seeds 2 -duration $(DURATION) $(MEASURE)

SEARCH_BUGS ?= snapshot-not-synced+torn-tail-fatal+leader-read-unconfirmed+fail-on-leader-change+read-before-recovery
.PHONY: benchmark-search
benchmark-search: build ## run --keep-going for ten minutes on a node in benchmark/ that has all of SEARCH_BUGS, and list the distinct failures
	cd benchmark && go build -o bin/ ./cmd/...
	cd benchmark && { ../bin/coup run --system system.toml --env netns --node-flag=-bug=$(SEARCH_BUGS) --keep-going --duration 10m; [ $$? = 1 ]; }

track-record: build ## reproduce known bugs of other products, or only BUG=ID, and update docs/track-record.md; DEFAULT=1 also tries the default run
	go build -o bin/trackrecord ./internal/testing/knownbugs/trackrecord
	bin/trackrecord -tries $(or $(TRIES),3) -results "$(RESULTS)" $(if $(DEFAULT),-default) $(if $(BUG),-only $(BUG),-keep bin/track-record.jsonl) -write docs/track-record.md

.PHONY: etcd-bugs
etcd-bugs: build ## count the known bugs of etcd that default searches find in three old releases; FOR=30m for each
	go build -o bin/scorecard ./internal/testing/knownbugs/scorecard
	bin/scorecard -require 10 -duration $(or $(FOR),30m) -results "$(or $(RESULTS),results/etcd-bugs-$(shell date +%s))" internal/testing/knownbugs/scorecard/etcd.toml

image: build ## build raftnode's image, coup/raftnode
	docker build -t coup/raftnode -f docker/Dockerfile bin

clean: ## remove build output and whatever killed runs left behind
	-test ! -x bin/coup || bin/coup clean
	rm -rf bin dist
