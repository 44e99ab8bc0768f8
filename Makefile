# The targets for users, which `make` lists. Those for work on coup itself are in the included files.
SHELL := /bin/bash
.DEFAULT_GOAL := help
export CGO_ENABLED = 0

ENV      ?= auto
DURATION ?= 60s
SEEDS    ?= 1000
FUZZTIME ?= 10s

# Where make install puts the programs.
BINDIR = $(if $(PREFIX),$(DESTDIR)$(PREFIX)/bin,$(or $(shell go env GOBIN),$(shell go env GOPATH)/bin))

# The go command records the commit in a program, and fails if git refuses the checkout, as it does for one of another user.
GIT_ERROR := $(shell git rev-parse --git-dir 2>&1 >/dev/null | head -n 1)
ifneq ($(GIT_ERROR),)
export GOFLAGS := $(strip $(GOFLAGS) -buildvcs=false)
endif

# The flags of a release. Builds, tests and linters share them, so that each package is compiled once and the tests cover
# the shipped code. They are exported because some tests build programs. internal/version/flags.go explains them.
RELEASE_FLAGS = -trimpath -ldflags=-s -tags=grpcnotrace,nethttpomithttp2
build install linux check docs test cluster-tests manual-tests seeded-tests checker-mutants crash-tests liars agreement \
  sweep-whole refresh-mutants kubernetes-tests workflow-tests: export GOFLAGS := $(strip $(GOFLAGS) $(RELEASE_FLAGS))
# The tag browser adds the tests that drive Chromium, whose library make test does not need to compile.
browser-tests lint: export GOFLAGS := $(strip $(GOFLAGS) $(RELEASE_FLAGS),browser)
# The race detector needs cgo. The tag keeps Pebble on the shipped zstd, instead of a C library that is slow to compile.
race race-build: export GOFLAGS := $(strip $(GOFLAGS) $(RELEASE_FLAGS),pebblegozstd)

# $(call packages-with,SUFFIX) lists the packages that have a test whose name ends in SUFFIX, a regular expression.
packages-with = $(sort $(dir $(shell grep -rlE --include='*_test.go' --exclude-dir=bin '^func Test[A-Za-z0-9_]*$(1)[^A-Za-z0-9_]' ./*)))

INCLUDED = $(sort $(wildcard internal/tools/make/*.mk))
include $(INCLUDED)

.PHONY: build install verify run soak nightly sweep test clean help help-all

build: ## build coup and raftnode into bin/
	$(if $(GIT_ERROR),$(info The programs cannot record their commit, because git says: $(GIT_ERROR)))
	go build -o bin/ ./cmd/...
	@test "$$(go env GOOS)" = linux || $(MAKE) --no-print-directory linux

install: build ## install them into PREFIX/bin, or where go install would
	mkdir -p "$(BINDIR)"
	install -m 755 bin/coup* bin/raftnode* "$(BINDIR)"

verify: build ## test a Raft cluster under faults for a minute, in Docker or else in namespaces
	bin/coup sweep --seeds 100
	bin/coup verify --env $(ENV)

run: build ## test it for DURATION, e.g. make run DURATION=10m ENV=netns
	bin/coup run --env $(ENV) --duration $(DURATION)

soak: build ## test it for DURATION while its leaders exit, e.g. make soak DURATION=8h
	bin/coup soak --env $(ENV) --duration $(DURATION)

PROFILE ?= nightly
nightly: build ## run the chaos batch PROFILE for DURATION, which is 4h by default
	bin/coup batch --profile $(PROFILE) --env $(ENV) --fit --budget $(if $(filter file,$(origin DURATION)),4h,$(DURATION))

sweep: build ## run SEEDS short simulations on all cores, checking all invariants
	bin/coup sweep --seeds $(SEEDS)

# Many tests wait for timers, so two more packages and tests run at once than there are CPUs.
JOBS ?= $(shell expr `getconf _NPROCESSORS_ONLN || echo 2` + 2)
PACKAGES ?= $(if $(CHECKED),$(filter-out $(shell go list -e -find $(CHECK_PACKAGES)),$(shell go list -e -find ./...)),./...)
# Tests that start whole clusters in Docker or in network namespaces, or installed database servers.
CLUSTERS = (InDocker|InNamespaces|OnRealServers)
# Tests that open pages in a browser.
PAGES = InChromium$$
test: ## run coup's own tests that need neither Docker nor root; PACKAGES=./nemesis selects some
	go test -vet=off -p $(JOBS) -parallel $(JOBS) -skip '$(CLUSTERS)$$$(if $(CHECKED),|UpToDate$$)' $(PACKAGES)

clean: ## remove build output and whatever killed runs left behind
	-test ! -x bin/coup || bin/coup clean
	rm -rf bin dist

# $(call list-targets,FILE) prints the targets of FILE that have a description.
list-targets = awk -F ':.*\#\# ' '/^[a-z-]+:.*\#\# / {printf "  %-17s %s\n", $$1, $$2}' $(1)

help:
	@$(call list-targets,Makefile)

help-all: help ## also list the targets for work on coup itself
	@for file in $(INCLUDED) ; do printf '\n%s\n' $$file ; $(call list-targets,$$file) ; done
