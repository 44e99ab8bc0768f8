# coup's own tests, beyond make test.

# Packages that start goroutines, and are tested under the race detector.
RACE = ./raftnode/actionlog ./raftnode/bus ./raftnode/client ./raftnode/faultfs ./raftnode/gossip ./raftnode/membership ./raftnode/failpoint ./raftnode/server \
  ./systems ./systems/etcd ./systems/file ./systems/hashicorp ./systems/nats ./systems/raftnode/... ./systems/conformance ./workload/... ./internal/run/runner/... ./internal/campaign/soak ./internal/campaign/search ./internal/run/crashimage ./nemesis/... ./cluster/... ./raftlab/sweep/whole ./raftlab/explore

# The seed of every run and property test that names none. `.ci/run reseeded` uses another one every night.
TEST_SEED ?= 1
test cluster-tests browser-tests race seeded-tests: export COUP_SEED = $(TEST_SEED)
test race seeded-tests: export RAPID_SEED = $(TEST_SEED)

# The compiler, the linker and the tests are short-lived, so they trade memory for fewer garbage collections.
build check test lint race-build: export GOGC ?= 400
build check test race-build: export GOMEMLIMIT ?= 1GiB
lint: export GOMEMLIMIT ?= 3GiB

.PHONY: cluster-tests browser-tests race race-build fuzz endpoint-tests setup-tests workflow-tests nights-test manual-tests kubernetes-tests \
  disk-tests agreement seeded-tests checker-mutants liars throttled long-tests

# A test that cannot run here is skipped with a reason.
# Go's test cache does not know which servers are installed, so it would repeat a skip after one was added.
cluster-tests: ## test faults on real clusters in containers and namespaces
	go test -vet=off -count=1 -timeout 30m -run '$(CLUSTERS)$$' $(call packages-with,$(CLUSTERS))

# Skipped with a reason if it is missing. PICTURES=DIR saves screenshots.
browser-tests: ## test the HTML pages and their speed in headless Chromium
	COUP_PICTURES="$(abspath $(PICTURES))" COUP_PAGE="$(COUP_PAGE)" go test -vet=off -count=1 -timeout 20m -v -run '$(PAGES)' ./internal/results/web

# No other target shares these objects, so they are compiled without the debugger information that the linker omits.
RACE_FLAGS = -race -gcflags=all=-dwarf=false
race: ## test the concurrent packages under the race detector
	COUP_WHOLE_SEEDS=$(or $(COUP_WHOLE_SEEDS),4) CGO_ENABLED=1 go test -vet=off $(RACE_FLAGS) -short -timeout 2h $(RACE)

# Fills the build cache for the target race, but links and runs nothing.
race-build:
	CGO_ENABLED=1 go list $(RACE_FLAGS) -test -deps -export $(RACE) >/dev/null

# Search with git, because a CI job may keep its module cache inside the checkout.
fuzz: ## run every fuzz test for FUZZTIME
	@set -o pipefail ; git grep -o '^func Fuzz[A-Za-z]*' -- '*_test.go' | while IFS=: read -r file found ; do \
	  echo "$$(dirname $$file) $${found#func }" ; \
	  go test ./$$(dirname $$file) -run '^$$' -fuzz "^$${found#func }\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 10x || exit 1 ; \
	done

# A test skips if its server is not installed.
endpoint-tests: ## test --endpoints against PostgreSQL, MariaDB and Redis on loopback
	COUP_ENDPOINT_TESTS=1 go test -vet=off -count=1 -timeout 20m ./internal/testing/failovers

# Needs sudo, curl, and the servers and drivers of the four protocols.
setup-tests: ## test what coup reports for ordinary setup mistakes
	COUP_SETUP_TESTS=1 go test $(if $(filter 0,$(shell id -u)),,-exec 'sudo -E -H env "PATH=$(PATH)" GOFLAGS=-buildvcs=false') -vet=off -count=1 -timeout 30m -parallel 3 ./internal/testing/mistakes

# Needs sudo, Docker with Compose, and the servers and drivers of Redis and PostgreSQL. TESTS=compose/coup/ selects jobs.
workflow-tests: build ## run the workflows of coup init --ci as GitHub's runner would, on correct and faulty stores
	COUP_WORKFLOW_TESTS=1 go test $(if $(filter 0,$(shell id -u)),,-exec 'sudo -E env "PATH=$(PATH)"') -vet=off -count=1 -timeout 1h -parallel 2 -run '/$(TESTS)' ./internal/testing/workflows

nights-test: build ## play 30 nightly batches on a small store whose bugs come and go; needs namespaces
	COUP_NIGHTS="$(CURDIR)/bin/coup" go test -vet=off -count=1 -timeout 90m ./internal/testing/nights

# PAGE=guides-hosts selects pages.
manual-tests: build ## execute the commands that the manual shows, with shortened runs
	COUP_MANUAL=1 go test -vet=off -count=1 -timeout 1h -v -parallel 4 -run '/$(PAGE)' ./internal/testing/manual

# The first use compiles Kubernetes, etcd and CloudNativePG into the user's cache.
# Needs sudo and containerd. TESTS=Etcd selects tests, and FLAGS="-times 1 -duration 1m" shortens them.
kubernetes-tests: build ## start a real Kubernetes cluster and run the acceptance tests on it
	go build -o bin/ ./internal/testing/liars ./internal/testing/kubetest/leasestore ./examples/stores/single
	go test -vet=off ./internal/testing/kubetest -count=1 -v -timeout 4h $(if $(filter 0,$(shell id -u)),,-exec $(CURDIR)/internal/testing/kubetest/sudo.sh) -run '$(TESTS)' -cluster new $(FLAGS)

# Needs sudo, sqlite3 and redis-server.
disk-tests: ## test coup's file system against the durability model, real ext4 and XFS, and five real stores
	COUP_DISK_SEQUENCES=50000 go test ./cluster/powerfs -count=1 -v -timeout 1h -run 'TestPowerLossFollows'
	COUP_DISK_SEQUENCES=5000 COUP_LONG_DISK_TESTS=1 go test ./cluster/powerfs -count=1 -v -timeout 1h -run 'PlainDirectory|FourGiB'
	COUP_DISK_SEQUENCES=2000 go test $(if $(filter 0,$(shell id -u)),,-exec 'sudo -E') ./internal/testing/durability -count=1 -v -timeout 1h -run 'ModelAllows'
	cd internal/testing/durability/stores && go test -count=1 -v -timeout 1h .

# Writes docs/evidence.md.
agreement: ## compare each fast checker with a brute-force search on over a million random histories
	COUP_HISTORIES=100000 go test ./checker/register ./checker/model -count=1 -v -timeout 1h -run "TestBlocksAgreeWithSearches|TestRefusalsAgree|TestFrontierAgrees|TestModelsAgreeWithReferenceCheckers"
	COUP_HISTORIES=100000 go test ./checker/internal/consistency -count=1 -v -timeout 1h -run TestAgreesWithDefinitions
	COUP_HISTORIES=100000 COUP_PAGE=$(CURDIR)/docs/evidence.md go test ./checker/txn -count=1 -v -timeout 1h -run TestAgreesWithAllOrders

# EVERY=3 runs a third of them, which TEST_SEED selects.
seeded-tests: ## run the tests that build raftnode or coup with an injected bug, which are too slow for make test
	COUP_MUTANTS=$(or $(EVERY),1) go test -vet=off ./raftlab/mutants ./internal/command -count=1 -timeout 1h -run 'TestTestsCatchWhatNoRunShows|SeededBug$$'

checker-mutants: ## check that a test catches each bug that checker/testdata/mutants injects into the code that decides verdicts
	COUP_MUTANTS=1 go test ./raftlab/mutants -count=1 -v -timeout 3h -run TestCheckersMutants

# CELLS selects cases, such as run-netns/stale. FOR=2m sets a time limit, and DRAW=TEXT shuffles the cases with TEXT as the seed.
# PARALLEL=8 runs eight cases at once, which keeps two CPUs busy. SHARD=2/6 runs the second sixth of the cases.
# Takes hours; writes docs/evidence.md.
liars: ## check that each command that tests a cluster fails every faulty store and passes the correct one
	go test -vet=off ./internal/testing/liars -run TestEvidencePageIsUpToDate -update
	go test -vet=off ./internal/testing/liars -count=1 -timeout 24h -v -parallel $(or $(PARALLEL),2) -run 'TestLiars/$(CELLS)' -play -draw '$(DRAW)' -within '$(or $(FOR),0)' -shard '$(or $(SHARD),1/1)'

# Takes about 12 minutes; needs sudo.
throttled: build ## check that correct systems are not accused with 10% of a CPU, and pass with 30%
	cd benchmark && go build -o bin/ ./cmd/...
	.ci/throttled

long-tests: build ## run coup's own long tests, which take hours; writes results/mutants.md
	$(MAKE) manifests
	.ci/kernels
	$(MAKE) crash-tests SEEDS=10000
	$(MAKE) disk-tests
	$(MAKE) manual-tests
	$(MAKE) setup-tests
	$(MAKE) workflow-tests
	$(MAKE) nights-test
	$(MAKE) endpoint-tests
	$(MAKE) throttled
	$(MAKE) fuzz FUZZTIME=1m
	$(MAKE) race RACE=./... COUP_WHOLE_SEEDS=12
	COUP_SEARCHES=1 go test -count=1 -run TestTheDefaultRunFinds ./couptest
	COUP_OUTSIDE=1 go test -count=1 -run Outside ./couptest ./internal/tools/release ./systems/builtin
	bin/coup sweep --env netns --first 1 --seeds 110 --workers 2 --faults all,disk,clock,messages,amnesia,unknown-members,superseded-snapshot --keep-going --failed-first --write results/mutants.md
	bin/coup sweep --env docker --first 1 --seeds 40 --faults all,disk,clock,messages,superseded-snapshot --keep-going --failed-first --write results/mutants.md
	.ci/bare $$(date +%j | awk '{print $$1 % 2 ? "bookworm" : "trixie"}')
	$(MAKE) kubernetes-tests
