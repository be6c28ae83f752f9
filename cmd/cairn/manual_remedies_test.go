package main

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const consoleSource = "../../engine/services/console/_web/src"

// control is an entry of the console's lib/controls.json, which lib/controls.ts describes.
type control struct {
	For                     []string
	Page, Path, Route, Note string
}

// quotedSources have texts that findings quote, besides the packages that declare codes. Each is the
// beginning of a path.
var quotedSources = []string{
	"engine/ensemble/cluster.go", "engine/ensemble/salvage.go", "engine/ensemble/membership/", "engine/broker/topics/",
	"engine/control/cluster/status.go", "engine/control/cluster/clone.go", "engine/control/linkguard/",
	"engine/storage/backup/series/loss.go", "engine/storage/damage/", "engine/services/fleet/",
	"engine/services/connect/ledger/", "engine/control/rollout/", "platform/appliance/", "platform/host/",
}

// notOnImage gives, for "PACKAGE: ADVICE", the reason why no finding of an image has that advice.
var notOnImage = map[string]string{
	"doctor: --status":                         "it is Remedy.Command, for which the console shows Remedy.Page",
	"doctor: --follow":                         "only an import that was started in a shell has it",
	"doctor: --finish":                         "only an import that was started in a shell needs it",
	"doctor: --data-in-memory":                 "the image keeps its data on a disk",
	"doctor: cairn client-config --user --for": "no Kafka client runs on the image",
	"doctor: cairn cluster invite":             "the image's nodes form their cluster with a join secret",
	"doctor: cairn cluster secret":             "it is about a secret-file that the owner maintains, and the image writes its own",
	"doctor: cairn cluster secret rotate":      "it is a second choice, after a remedy that needs no shell",
	"doctor: cairn's user":                     "the image has no disk quotas",
	"files: cairn's user":                      "cairn runs as root",
	"files: chown":                             "the image has no other users",
	"connect: chmod o-r":                       "the image writes the node's settings with mode 0600",
	"collect: sudo systemctl edit cairn":       "cairn runs as root, without systemd's sandbox",
	"journal: journalctl --vacuum-time":        "the image has no journal",
	"security: --no-acls":                      "the image has no zoo.cfg",
	"security: cairn user initial-password":    "the image generates no admin",
	"backups: openssl rand":                    "it refuses a setting, and is not a finding",
	"backups: cairn backup prune":              "it refuses a setting, and is not a finding",
	"gateway: openssl pkey":                    "it refuses a setting, and is not a finding",
	"appliance: --force":                       "it refuses a reset, whose dialog has that choice",
}

// offTheConsole lists the only advice that may lack a control, each with the reason.
var offTheConsole = map[string]string{
	"cairn backup verify":           "it needs the private key, which no node may have",
	"cairn backup keygen":           "it creates the private key, which no node may have",
	"cairn audit verify":            "the audited node must not serve its own verifier",
	"cairn fleet add":               "it uses the owner's fleet directory, which has the signing keys",
	"cairn fleet add --renew":       "it uses the owner's fleet directory, which has the signing keys",
	"cairn fleet remove":            "it ends the enrolment in the owner's fleet directory",
	"cairn machine unlock":          "a locked machine serves a form of its own",
	"--allow-loss":                  "it is part of an order, which the owner's key signs",
	"--exec-timeout":                "it is a flag of a client",
	"cairn-image flash --keep-data": "flashing is a physical act",
	"cairn-image build --cmdline":   "it makes the image",
	"cairn-image sign":              "it needs the owner's Secure Boot key",
	"cairn-image bundle":            "it needs the owner's update key",
}

var (
	quotedCommand = regexp.MustCompile("`([a-z][a-z0-9-]* [^`]*)`?")
	commandWords  = regexp.MustCompile(`^([a-z][a-z0-9-]*( |$))+`)
	commandFlag   = regexp.MustCompile(`\B--[a-z][a-z-]+`)
	// shellProse matches advice that needs a shell without quoting a command.
	shellProse = regexp.MustCompile(`(\badd)?[ (]--[a-z][a-z-]+|empty data directory|(?i:remove|delete|restore|move) the (data )?director\w+|-stray director|` +
		`NTP client|free some space|fs\.file-max|cairn's (cgroup|user)|\b(sudo|systemctl|chmod|chown|fsck) `)
)

// shellAdvice returns the parts of a text that need a shell. A command loses its arguments.
func shellAdvice(text string) (all []string) {
	for _, quoted := range quotedCommand.FindAllStringSubmatch(text, -1) {
		words := strings.Fields(commandWords.FindString(quoted[1]))
		all = append(all, strings.Join(append(words, commandFlag.FindAllString(quoted[1], -1)...), " "))
	}
	for _, phrase := range shellProse.FindAllString(quotedCommand.ReplaceAllString(text, ""), -1) {
		all = append(all, strings.Trim(phrase, " ("))
	}
	return all
}

// sourceFiles lists the files below a directory whose paths match, without tests.
func sourceFiles(t *testing.T, root, pattern string) (paths []string) {
	t.Helper()
	wanted, test := regexp.MustCompile(pattern), regexp.MustCompile(`[._]test\.\w+$`)
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Name() == "node_modules" && d.IsDir() {
			return fs.SkipDir
		}
		if wanted.MatchString(path) && !test.MatchString(path) {
			paths = append(paths, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// findingTexts calls visit for each string that may become part of a node's finding. Findings quote
// errors, so that is every string of their packages, apart from documentation.
func findingTexts(t *testing.T, visit func(file, text string)) {
	t.Helper()
	packages := map[string]bool{}
	for _, c := range declaredCodes(t) {
		packages[filepath.Dir(c.at.Filename)] = true
	}
	for _, path := range slices.Concat(sourceFiles(t, "../../engine", `\.go$`), sourceFiles(t, "../../platform", `\.go$`)) {
		name := strings.TrimPrefix(path, "../../")
		if !packages[filepath.Dir(path)] && !slices.ContainsFunc(quotedSources, func(p string) bool { return strings.HasPrefix(name, p) }) {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.StructType:
				return false
			case *ast.KeyValueExpr:
				return !slices.Contains([]string{"Doc", "Summary", "Description"}, types.ExprString(n.Key))
			case *ast.BasicLit:
				text, _ := strconv.Unquote(n.Value) // a number gives ""
				visit(name, text)
			}
			return true
		})
	}
}

func consoleControls(t *testing.T) (all []control) {
	t.Helper()
	if err := json.Unmarshal([]byte(read(t, consoleSource+"/lib/controls.json")), &all); err != nil {
		t.Fatal(err)
	}
	return all
}

// The owner of a machine with the disk image has only a browser.
func TestNoRemedyNeedsAShell(t *testing.T) {
	controls, unused, checked := consoleControls(t), maps.Clone(notOnImage), 0
	findingTexts(t, func(file, text string) {
		for _, advice := range shellAdvice(text) {
			checked++
			key := filepath.Base(filepath.Dir(file)) + ": " + advice
			delete(unused, key)
			if notOnImage[key] == "" && !slices.ContainsFunc(controls, func(c control) bool { return slices.Contains(c.For, advice) }) {
				t.Errorf("%s: %q needs a shell: add its control to the console's lib/controls.json. The text is %q", file, advice, text)
			}
		}
	})
	for key := range unused {
		t.Errorf("the exemption %q is no longer needed", key)
	}
	if checked < 150 {
		t.Errorf("checked only %d remedies: the source is read wrongly", checked)
	}
}

func TestEachRemedysControlExists(t *testing.T) {
	var source string
	for _, path := range sourceFiles(t, consoleSource, `/(pages|shell)/.*\.tsx?$`) {
		source += read(t, path)
	}
	for _, c := range consoleControls(t) {
		if c.Page == "" {
			if c.Note == "" || slices.ContainsFunc(c.For, func(advice string) bool { return offTheConsole[advice] == "" }) {
				t.Errorf("%q needs a page of the console", c.For)
			}
			continue
		}
		wanted := []string{"['`]" + regexp.QuoteMeta(c.Route) + "['`]", "path: '/" + strings.Split(c.Page, "/")[1] + "['/]"}
		for label := range strings.SplitSeq(c.Path, " › ") {
			wanted = append(wanted, `(?m)(^ +|['">])`+regexp.QuoteMeta(label)+`($|['"<])`)
		}
		for _, pattern := range wanted {
			if c.Route == "" || c.Path == "" || !regexp.MustCompile(pattern).MatchString(source) {
				t.Errorf("%q needs a route, a page and labels that the console has: nothing matches %s", c.For, pattern)
			}
		}
	}
}

func TestShellAdviceIsRecognized(t *testing.T) {
	for text, want := range map[string]string{
		"run `cairn topic alter %s --replicas %d`, or `rm -r DIR`": "cairn topic alter --replicas, rm",
		"raise --memory, or give it an empty data directory":       "--memory, empty data directory",
		"; `cairn acknowledge ":                                    "cairn acknowledge",
		"replace that disk":                                        "",
	} {
		if got := strings.Join(shellAdvice(text), ", "); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
