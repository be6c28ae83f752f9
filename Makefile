# `make run` starts a single node and `make test` runs the tests. `make help` lists the rest.

GO       ?= go
VERSION  ?= $(shell packaging/version)
PREFIX   ?= /usr/local
LDFLAGS  := -s -w -X main.version=$(VERSION)
# The tests use these flags too, so that they reuse the packages that the build has compiled.
COMPILE  := -trimpath -tags=nethttpomithttp2
BUILD    := CGO_ENABLED=0 $(GO) build $(COMPILE) -ldflags '$(LDFLAGS)'
PACKAGES := ./cmd/... ./configs/... ./engine/... ./platform/... ./test/...
GOVULNCHECK := $(GO) run golang.org/x/vuln/cmd/govulncheck@v1.10.0
FUZZTIME ?= 20s
BOARDS   ?= amd64 arm64 pi
# `make image` first downloads Debian's newest kernel, from stable or backports, unless FETCH is no.
FETCH    := yes
KERNEL   := stable
# Further flags for go test.
TESTFLAGS ?=
# Parallel tests per package. Those that call t.Parallel mostly wait for timers.
PARALLEL := -parallel 8
# Only a test imports this generated parser, and optimizing it triples its long compilation.
UNOPTIMIZED := -gcflags='github.com/leodido/go-syslog/v4/rfc3164=-N -dwarf=false'
# GOFLAGS also reaches the tests that run the go command.
GOTEST    = CGO_ENABLED=0 GOFLAGS="$$($(GO) env GOFLAGS) $(COMPILE)" $(GO) test $(UNOPTIMIZED) $(TESTFLAGS)
# The compiler and the linker are faster with a larger heap, which the tests do not inherit. Lint runs vet.
# Do not wrap the tests with -exec: go test retries a start that fails with ETXTBSY, and a wrapper does not.
QUICK    := -vet=off -toolexec 'env GOGC=off GOMEMLIMIT=1GiB'
QUICKTEST = $(GOTEST) -short -timeout 30m $(QUICK)
# The simulation runs apart from the other tests, with a runtime that replays a seed exactly.
SIMULATION := -overlay bin/replay/overlay.json ./engine/sim
OTHERS    = $$($(GO) list -e $(PACKAGES) | grep -vx cairn/engine/sim)
RACETEST  = CGO_ENABLED=1 $(GO) test $(TESTFLAGS) $(QUICK) -race -tags invariants -timeout 20m -parallel 4
# Whole nodes, the connector runtime, and the event loops and listeners below them.
CONCURRENT := ./engine/node ./engine/services/connect ./engine/broker ./engine/ensemble \
	./engine/link ./platform/listen ./platform/mailbox ./platform/syncer

.DEFAULT_GOAL := help

.PHONY: help
help: ## List the targets
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | awk -F ':.*## ' '{printf "  %-14s %s\n", $$1, $$2}'

.PHONY: run
run: build ## Build and start a single node in ./cairn-data (ARGS="…" adds flags)
	./bin/cairn start $(ARGS)

.PHONY: demo
demo: build ## Build, and run three nodes with simulated sensors; kill one to see that nothing is lost
	./bin/cairn demo

.PHONY: build
build: ## Build bin/cairn, a static binary for this machine
	$(BUILD) -o bin/cairn ./cmd/cairn

.PHONY: console
console: ## Rebuild the web console's committed bundle after a change of its source; needs Node.js
	test/check/console build

.PHONY: install
install: build ## Copy bin/cairn to PREFIX/bin (default /usr/local), below DESTDIR if that is set
	install -d '$(DESTDIR)$(PREFIX)/bin'
	install -m 755 bin/cairn '$(DESTDIR)$(PREFIX)/bin/cairn'

.PHONY: uninstall
uninstall: ## Remove what `make install` installed; data stays
	rm -f '$(DESTDIR)$(PREFIX)/bin/cairn'

.PHONY: dist
dist: ## Build bin/cairn-linux-{amd64,arm64,armv7,riscv64}, and the client commands for macOS and Windows
	GOOS=linux GOARCH=amd64 $(BUILD) -o bin/cairn-linux-amd64 ./cmd/cairn
	GOOS=linux GOARCH=arm64 $(BUILD) -o bin/cairn-linux-arm64 ./cmd/cairn
	GOOS=linux GOARCH=arm GOARM=7 $(BUILD) -o bin/cairn-linux-armv7 ./cmd/cairn
	GOOS=linux GOARCH=riscv64 $(BUILD) -o bin/cairn-linux-riscv64 ./cmd/cairn
	GOOS=darwin GOARCH=arm64 $(BUILD) -o bin/cairn-darwin-arm64 ./cmd/cairn
	GOOS=darwin GOARCH=amd64 $(BUILD) -o bin/cairn-darwin-amd64 ./cmd/cairn
	GOOS=windows GOARCH=amd64 $(BUILD) -o bin/cairn-windows-amd64.exe ./cmd/cairn

.PHONY: packages
packages: ## Build .deb, .rpm, archives and an OCI image in bin/packages (ARCH=amd64 for one architecture)
	cd packaging && $(GO) run ./build -out ../bin/packages -arch '$(ARCH)'

.PHONY: image
image: ## Build the disk images in bin/images (BOARDS=pi for one board; UPDATE_KEY=FILE replaces your default key for updates; SECURE_BOOT_KEY=FILE signs for Secure Boot; SETUP=code or off restricts the setup in a browser)
	cd cmd/cairn-image && $(BUILD) -o ../../bin/cairn-image .
	mkdir -p bin/images
	set -e; export SOURCE_DATE_EPOCH=$$(packaging/version --epoch); \
	key=$(if $(filter undefined,$(origin UPDATE_KEY)),$$(bin/cairn-image update-key),'$(firstword $(UPDATE_KEY))'); \
	for board in $(BOARDS); do \
		arch=$$board; [ $$board != pi ] || arch=arm64; \
		GOOS=linux GOARCH=$$arch $(BUILD) -buildvcs=true -tags appliance,nethttpomithttp2 -o bin/images/cairn-$$arch ./cmd/cairn; \
		[ '$(FETCH)' = no ] || cmd/cairn-image/fetch $(if $(filter backports,$(KERNEL)),--backports) bin/debian $$arch || \
			{ echo 'cannot check for a newer kernel; make image FETCH=no builds from the packages in bin/debian' >&2; exit 1; }; \
		bin/cairn-image build --board $$board --version '$(VERSION)' --cairn bin/images/cairn-$$arch \
			--packages bin/debian --out bin/images/cairn-$$board.img --trust "$$key" --setup '$(or $(SETUP),open)' \
			$$([ -n '$(SECURE_BOOT_KEY)' ] && [ $$board != pi ] || echo --xz); \
		[ -z '$(SECURE_BOOT_KEY)' ] || [ $$board = pi ] || bin/cairn-image sign --key '$(SECURE_BOOT_KEY)' \
			--out bin/images/cairn-$$board.img --xz bin/images/cairn-$$board.img; \
		[ -z "$$key" ] || bin/cairn-image bundle $(or $(UPDATE_KEY:%=--key %),--key "$$key") \
			--out bin/images/cairn-$$board.update bin/images/cairn-$$board.img; \
	done; \
	if [ -n "$$key" ]; then echo "Back up $$key, and keep it private: these machines accept only updates that it has signed."; \
	else echo 'These images have no update key, so their machines can never be updated.'; fi

.PHONY: repositories
repositories: ## Build signed apt and dnf repositories in bin/repositories (CAIRN_GPG_KEY names the key)
	packaging/repositories.sh bin/packages bin/repositories

.PHONY: replay-overlay
replay-overlay:
	CGO_ENABLED=0 $(GO) run $(COMPILE) ./test/internal/replay bin/replay

.PHONY: test
test: replay-overlay ## Run the quick tests; needs no root and no network beyond Go modules
	$(QUICKTEST) -p 4 $(PARALLEL) $(OTHERS)
	$(QUICKTEST) $(SIMULATION)
	cd cmd/cairn-image && $(QUICKTEST) ./...

.PHONY: test-long
test-long: replay-overlay ## Run all tests, with all their seeds and crash points
	$(GOTEST) -timeout 20m $(PARALLEL) $(OTHERS)
	$(GOTEST) -timeout 20m -vet=off $(SIMULATION)
	cd cmd/cairn-image && $(GOTEST) ./...

.PHONY: race
race: ## Run the tests with the race detector and invariant checks (needs a C compiler)
	$(RACETEST) -short $$($(GO) list $(PACKAGES) | grep -vx cairn/engine/node)
	$(RACETEST) ./engine/node

.PHONY: race-short
race-short: ## Run the race detector on the packages that share the most state between goroutines
	$(RACETEST) -short $(CONCURRENT)

.PHONY: check
check: ## Run lint, test-long, race and 100 seeds of the simulation
	test/check/lint
	$(MAKE) test-long race
	test/check/sim 100 60

.PHONY: vulnerabilities
vulnerabilities: ## Check the shipped programs against the Go vulnerability database (needs the network)
	CGO_ENABLED=0 $(GOVULNCHECK) ./cmd/cairn
	CGO_ENABLED=0 $(GOVULNCHECK) -tags appliance ./cmd/cairn
	cd cmd/cairn-image && CGO_ENABLED=0 $(GOVULNCHECK) .

.PHONY: sim-long
sim-long: ## Run 1,000 seeds of the simulation, 60 virtual seconds each
	test/check/sim 1000 60

.PHONY: sim-journal
sim-journal: ## Run 1,000 short seeds of the simulation with power cuts and a tiny commit journal
	test/check/sim 1000 4 1 TestJournal

.PHONY: fuzz-smoke
fuzz-smoke: ## Run every fuzz target for FUZZTIME (default 20s)
	test/check/fuzz $(FUZZTIME)

.PHONY: mutate
mutate: ## Plant 60 random faults in the safety rules, and list those that the tests miss (ARGS="…" adds flags)
	CGO_ENABLED=0 GOFLAGS='$(COMPILE)' $(GO) run ./test/internal/mutate $(ARGS)

.PHONY: conformance
conformance: build ## Test with real Kafka and ZooKeeper clients (installs what it needs)
	test/suites/conformance/run

.PHONY: faults
faults: build ## Test nodes that are killed, paused, partitioned or out of disk space (needs root)
	test/suites/faults/run

.PHONY: released
released: build ## Test compatibility with the released builds, including a rolling upgrade
	test/suites/released/run

.PHONY: bench
bench: build ## Compare cairn with Kafka, NATS, Mosquitto and ZooKeeper (needs root and 2-3 hours; ARGS="…" adds flags)
	test/bench/run-compare $(ARGS)

.PHONY: bench-details
bench-details: build ## Measure single requests, ZooKeeper workloads, large trees and reassignment (needs Java)
	test/bench/run
	test/bench/run-peer
	test/bench/run-catchup
	test/bench/run-move

.PHONY: bench-suites
bench-suites: build ## Run the suites that have speed limits, and apply those (needs root and an idle machine)
	TEST_CAIRN_SPEED=1 test/check/beside 1 <test/budget/suites

.PHONY: generate
generate: ## Regenerate generated code and reference pages
	$(GO) generate $(PACKAGES)
