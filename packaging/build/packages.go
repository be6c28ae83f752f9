package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // each registers its packager
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm"
)

const (
	maintainer = "The cairn project <cairn@localhost>"
	summary    = "Kafka and ZooKeeper on a few small machines, in one binary"
)

const description = `cairn is a message broker and coordination service for a few cheap machines.
It implements the Apache Kafka and Apache ZooKeeper protocols, so existing
clients and tools work unchanged. Acknowledged writes survive a power
failure.`

var links = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)

// file is a file in the packages. Its source is in files/ or in the work directory.
type file struct {
	from, to string
	mode     os.FileMode
	kind     string
}

// contents returns the files of a package. Debian 12 and RPM systems keep systemd units in
// different directories.
func (r *release) contents(a arch, deb bool) []file {
	static := func(name string) string { return filepath.Join(r.root, "packaging/files", name) }
	made := func(name string) string { return filepath.Join(r.work, name) }
	units, copyright, doc, licence := "/usr/lib/systemd/system/", "/usr/share/licenses/cairn/copyright", files.TypeRPMDoc, files.TypeRPMLicence
	if deb {
		units, copyright, doc, licence = "/lib/systemd/system/", "/usr/share/doc/cairn/copyright", files.TypeFile, files.TypeFile
	}
	list := []file{
		{r.binary(a), "/usr/bin/cairn", 0o755, files.TypeFile},
		{static("cairn.service"), units + "cairn.service", 0o644, files.TypeFile},
		{static("cairn-tune.service"), units + "cairn-tune.service", 0o644, files.TypeFile},
		{static("cairn-retry.service"), units + "cairn-retry.service", 0o644, files.TypeFile},
		{static("cairn.toml"), "/etc/cairn/cairn.toml", 0o644, files.TypeConfigNoReplace},
		{static("avahi.service"), "/etc/avahi/services/cairn.service", 0o644, files.TypeConfigNoReplace},
		{static("cairn.dnssd"), "/usr/lib/systemd/dnssd/cairn.dnssd", 0o644, files.TypeFile},
		{static("ufw.profile"), "/etc/ufw/applications.d/cairn", 0o644, files.TypeConfigNoReplace},
		{static("firewalld.xml"), "/usr/lib/firewalld/services/cairn.xml", 0o644, files.TypeFile},
		{static("firewalld-cluster.xml"), "/usr/lib/firewalld/services/cairn-cluster.xml", 0o644, files.TypeFile},
		{static("firewalld-mqtt.xml"), "/usr/lib/firewalld/services/cairn-mqtt.xml", 0o644, files.TypeFile},
		{static("firewalld-schema-registry.xml"), "/usr/lib/firewalld/services/cairn-schema-registry.xml", 0o644, files.TypeFile},
		{static("floating-ip.conf"), "/usr/share/cairn/floating-ip.conf", 0o644, files.TypeFile},
		{static("sysusers.conf"), "/usr/lib/sysusers.d/cairn.conf", 0o644, files.TypeFile},
		{static("sysctl.conf"), "/usr/lib/sysctl.d/50-cairn.conf", 0o644, files.TypeFile},
		{static("udev.rules"), strings.TrimSuffix(units, "systemd/system/") + "udev/rules.d/60-cairn.rules", 0o644, files.TypeFile},
		{made("completion.bash"), "/usr/share/bash-completion/completions/cairn", 0o644, files.TypeFile},
		{made("completion.zsh"), "/usr/share/zsh/vendor-completions/_cairn", 0o644, files.TypeFile},
		{made("completion.fish"), "/usr/share/fish/vendor_completions.d/cairn.fish", 0o644, files.TypeFile},
		{made("cairn.1.gz"), "/usr/share/man/man1/cairn.1.gz", 0o644, doc},
		{made("cairn.toml.5.gz"), "/usr/share/man/man5/cairn.toml.5.gz", 0o644, doc},
		{static("copyright"), copyright, 0o644, licence},
		{made("licences.gz"), "/usr/share/doc/cairn/licences.gz", 0o644, doc},
	}
	for _, name := range r.manual {
		list = append(list, file{filepath.Join(r.root, name), "/usr/share/doc/cairn/" + name, 0o644, doc})
	}
	if deb {
		list = append(list, file{made("changelog.gz"), "/usr/share/doc/cairn/changelog.gz", 0o644, files.TypeFile},
			file{static("lintian-overrides"), "/usr/share/lintian/overrides/cairn", 0o644, files.TypeFile})
	}
	return list
}

// writePackages writes the .deb and the .rpm.
func (r *release) writePackages(a arch) error {
	for _, format := range []string{"deb", "rpm"} {
		info, err := r.info(a, format)
		if err != nil {
			return err
		}
		if err := nfpm.PrepareForPackager(info, format); err != nil {
			return err
		}
		packager, err := nfpm.Get(format)
		if err != nil {
			return err
		}
		out, err := os.Create(filepath.Join(r.out, packager.ConventionalFileName(info)))
		if err != nil {
			return err
		}
		if err := packager.Package(info, out); err != nil {
			return fmt.Errorf("%s: %w", format, err)
		}
		if err := out.Close(); err != nil {
			return err
		}
	}
	return nil
}

func (r *release) info(a arch, format string) (*nfpm.Info, error) {
	info := &nfpm.Info{
		Name: "cairn", Arch: a.deb, Platform: "linux", Version: r.version, VersionSchema: "none", Section: "net", Priority: "optional",
		Maintainer: maintainer, Description: summary + "\n" + description, License: "Apache-2.0", MTime: r.time, DisableGlobbing: true,
	}
	info.Deb.Compression, info.RPM.Compression = "xz", "xz"
	info.RPM.Summary, info.RPM.BuildHost, info.RPM.Packager, info.RPM.Group = summary, "localhost", maintainer, "Applications/Internet"
	if format == "rpm" {
		info.Arch, info.Release, info.Description, info.Changelog = a.rpm, "1", description, filepath.Join(r.work, "changelog.yaml")
	} else {
		info.Recommends = []string{"systemd"}
	}
	for _, f := range r.contents(a, format == "deb") {
		info.Contents = append(info.Contents, &files.Content{Source: f.from, Destination: f.to, Type: f.kind, FileInfo: &files.ContentFileInfo{
			Owner: "root", Group: "root", Mode: f.mode, MTime: r.time,
		}})
	}
	for name, into := range map[string]*string{
		"preinst preinstall": &info.Scripts.PreInstall, "postinst postinstall": &info.Scripts.PostInstall,
		"prerm preremove": &info.Scripts.PreRemove, "postrm postremove": &info.Scripts.PostRemove,
	} {
		deb, rpm, _ := strings.Cut(name, " ")
		script := format + "." + deb
		if format == "rpm" {
			script = format + "." + rpm
		}
		if err := r.writeScript(script); err != nil {
			return nil, err
		}
		*into = filepath.Join(r.work, script)
	}
	return info, nil
}

// writeScript writes one of the packages' install or removal scripts. It expands the script's
// #include lines, and replaces @FORMAT@ with the data directory format version.
func (r *release) writeScript(name string) error {
	text, err := r.included(name)
	if err != nil {
		return err
	}
	return r.write(name, []byte(strings.ReplaceAll(text, "@FORMAT@", r.format)))
}

var include = regexp.MustCompile(`(?m)^#include (.*)\n`)

// included returns a script with its #include lines expanded.
func (r *release) included(name string) (string, error) {
	b, err := os.ReadFile(filepath.Join(r.root, "packaging/scripts", name))
	return include.ReplaceAllStringFunc(string(b), func(line string) string {
		text, also := r.included(include.FindStringSubmatch(line)[1])
		err = errors.Join(err, also)
		return text
	}), err
}
