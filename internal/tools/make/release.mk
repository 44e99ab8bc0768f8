# Packages, images and builds for other platforms.

.PHONY: dist module image linux

dist: ## build archives for Linux, macOS and Windows, Debian packages, images and checksums into dist/
	go run ./internal/tools/release

# For example: make module MODULE=example.org/you/coup DIR=../coup-module
module: ## copy the repository to DIR under a fetchable module path
	go run ./internal/tools/release/module -module "$(MODULE)" -out "$(DIR)"

image: build ## build raftnode's image, coup/raftnode
	docker build -t coup/raftnode -f docker/Dockerfile bin

# The Linux binaries that containers run if the host is not Linux. coup looks for them next to its own binary.
linux:
	@for program in coup raftnode ; do \
	  echo "go build -o bin/$$program-linux-$$(go env GOARCH)" ; \
	  GOOS=linux go build -o bin/$$program-linux-$$(go env GOARCH) ./cmd/$$program || exit 1 ; \
	done
