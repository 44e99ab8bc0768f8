# Linters, consistency checks and generated files.

.PHONY: check lint docs refresh-mutants manifests

# Outside internal/tools/lint, the names of tests that compare a page or table with the code end in UpToDate.
# With CHECKED=1, make test and make lint omit what make check runs.
CHECK_PACKAGES = ./internal/tools/lint/... ./raftlab/mutants
check: ## find missing registrations, outdated pages and patches that no longer apply
	go test -vet=off $(CHECK_PACKAGES)
	go test -vet=off -run 'UpToDate$$' $(call packages-with,UpToDate)

lint: ## run all linters, and type-check for other platforms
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
	.ci/lint-scripts
	go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12 .github/workflows/*.yml
	go run ./internal/tools/lint/platforms linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64

docs: ## update the generated parts of the docs that need no measurement
	go test -vet=off ./raftnode/server ./internal/testing/liars ./raftlab/scenario -run 'UpToDate$$' -update
	go test -vet=off ./internal/tools/lint/forgotten -update
	go test -vet=off ./internal/command -run '^TestCommandLineReferenceIsUpToDate$$' -update

refresh-mutants: ## update the context of mutant patches after comments in the patched code have changed
	go run ./raftlab/mutants/refresh raftlab/mutants/*.patch checker/testdata/mutants/*.patch

manifests: ## decode the manifests in deploy strictly with Kubernetes' own types, and test the alert rules if promtool is installed
	cd internal/tools/lint/kubernetes && go test .
	if command -v promtool ; then promtool test rules deploy/prometheus-rules.test.yaml ; fi
