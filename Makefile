# cairn: `make run` starts a cluster of one node, `make test` passes the tests. `make help` lists the rest.

GO       ?= go
VERSION  ?= $(shell packaging/version)
PREFIX   ?= /usr/local
LDFLAGS  := -s -w -X main.version=$(VERSION)
# The library of Kafka's messages is code that was generated for every version of each: inlined, it takes 0.7 MB more, and
# no request is quicker. Its client is for cairn's commands alone.
SMALL    := -gcflags=github.com/twmb/franz-go/pkg/kmsg=-l -gcflags=github.com/twmb/franz-go/pkg/kgo=-l
BUILD    := CGO_ENABLED=0 $(GO) build -trimpath -tags nethttpomithttp2 $(SMALL) -ldflags '$(LDFLAGS)'
PACKAGES := ./cmd/... ./configs/... ./engine/... ./platform/... ./test/...
FUZZTIME ?= 20s
BOARDS   ?= amd64 arm64 pi
# Tests of one package at once: those that are marked mostly wait. Under the race detector each costs
# ten times as much.
PARALLEL := -parallel 8

.DEFAULT_GOAL := help

.PHONY: help
help: ## This list
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | awk -F ':.*## ' '{printf "  %-14s %s\n", $$1, $$2}'

.PHONY: run
run: build ## Build and start a cluster of one node in ./cairn-data (ARGS="…" adds flags)
	./bin/cairn start $(ARGS)

.PHONY: build
build: ## bin/cairn, static, for this machine
	$(BUILD) -o bin/cairn ./cmd/cairn

.PHONY: install
install: build ## Copy bin/cairn to PREFIX/bin (default /usr/local), below DESTDIR if that is set
	install -d '$(DESTDIR)$(PREFIX)/bin'
	install -m 755 bin/cairn '$(DESTDIR)$(PREFIX)/bin/cairn'

.PHONY: uninstall
uninstall: ## Remove what `make install` installed; data stays
	rm -f '$(DESTDIR)$(PREFIX)/bin/cairn'

.PHONY: dist
dist: ## bin/cairn-linux-{amd64,arm64,armv7,riscv64}
	GOOS=linux GOARCH=amd64 $(BUILD) -o bin/cairn-linux-amd64 ./cmd/cairn
	GOOS=linux GOARCH=arm64 $(BUILD) -o bin/cairn-linux-arm64 ./cmd/cairn
	GOOS=linux GOARCH=arm GOARM=7 $(BUILD) -o bin/cairn-linux-armv7 ./cmd/cairn
	GOOS=linux GOARCH=riscv64 $(BUILD) -o bin/cairn-linux-riscv64 ./cmd/cairn

.PHONY: packages
packages: ## bin/packages: .deb, .rpm, archives and an OCI image for all architectures (ARCH=amd64 builds one)
	cd packaging && $(GO) run ./build -out ../bin/packages -arch '$(ARCH)'

.PHONY: image
image: ## bin/images/cairn-{amd64,arm64,pi}.img and .img.xz: disks whose only program is cairn (BOARDS=pi builds one; UPDATE_KEY=FILE adds signed updates)
	cd cmd/cairn-image && $(BUILD) -o ../../bin/cairn-image .
	mkdir -p bin/images
	set -e; export SOURCE_DATE_EPOCH=$$(packaging/version --epoch); for board in $(BOARDS); do \
		arch=$$board; [ $$board != pi ] || arch=arm64; \
		GOOS=linux GOARCH=$$arch $(BUILD) -buildvcs=true -tags appliance,nethttpomithttp2 -o bin/images/cairn-$$arch ./cmd/cairn; \
		[ -e bin/debian/$$arch ] || cmd/cairn-image/fetch bin/debian $$arch; \
		bin/cairn-image build --board $$board --version '$(VERSION)' --cairn bin/images/cairn-$$arch \
			--packages bin/debian --out bin/images/cairn-$$board.img --xz --trust '$(firstword $(UPDATE_KEY))'; \
		[ -z '$(UPDATE_KEY)' ] || bin/cairn-image bundle $(UPDATE_KEY:%=--key %) \
			--out bin/images/cairn-$$board.update bin/images/cairn-$$board.img; \
	done

.PHONY: repositories
repositories: ## bin/repositories: signed apt and dnf repositories of bin/packages (CAIRN_GPG_KEY names the key)
	packaging/repositories.sh bin/packages bin/repositories

.PHONY: test
test: ## The tests: no root, no network beyond Go modules
	CGO_ENABLED=0 $(GO) test $(PARALLEL) $(PACKAGES)
	cd cmd/cairn-image && CGO_ENABLED=0 $(GO) test ./...

.PHONY: race
race: ## The tests under the race detector and with invariants on (needs a C compiler)
	CGO_ENABLED=1 $(GO) test -race -tags invariants -timeout 20m -parallel 4 $(PACKAGES)

.PHONY: check
check: ## Lint, the tests with -race and invariants, and 100 seeds of the simulation
	test/check/lint
	$(MAKE) race
	test/check/sim 100 60

.PHONY: sim-long
sim-long: ## Whole nodes in virtual time: 1,000 seeds of 60 virtual seconds, on all processors (half an hour on two)
	test/check/sim 1000 60

.PHONY: fuzz-smoke
fuzz-smoke: ## Every fuzz target for FUZZTIME (default 20s)
	test/check/fuzz $(FUZZTIME)

.PHONY: conformance
conformance: build ## Real clients: kcat, franz-go, go-zookeeper, kazoo, Kafka's and ZooKeeper's Java tools (installs what it needs)
	test/conformance/run

.PHONY: faults
faults: build ## Nodes that are killed, stand still, are cut off or have full disks, under load (needs root)
	test/faults/run

.PHONY: released
released: build ## Released builds beside this one: their data, settings and commands, and an upgrade under load
	test/released/run

.PHONY: bench
bench: build ## Figures beside a floor program and beside Apache ZooKeeper (needs Java), interleaved; prints ratios
	test/bench/run
	test/bench/run-peer
	test/bench/run-catchup
	test/bench/run-move

.PHONY: generate
generate: ## Everything that is generated from something else
	$(GO) generate $(PACKAGES)
