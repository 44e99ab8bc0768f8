// Package scaffold creates the files of a new test, for `coup init`: a system file, a client, and a server. That is
// the directory's own containers, a real product or a stand-in.
package scaffold

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"coup/systems/catalogue"
	"coup/systems/file"
)

// SystemFile is the name of the system file that `coup run` finds by itself.
const SystemFile = "coup.toml"

// The languages in which a client and a stand-in server can be written.
const (
	Python = "python"
	Go     = "go"
)

//go:embed templates
var templates embed.FS

// Options selects the files to create.
type Options struct {
	Language string // one of Languages
	Protocol string // one of Protocols, or empty for a stand-in server
	CI       bool   // add GitHub Actions workflows
}

// A File is a file to create.
type File struct {
	Path    string // relative, with forward slashes
	Purpose string // a few words for the user
	Text    string
}

// Languages returns the valid values of Options.Language.
func Languages() []string { return []string{Python, Go} }

// Protocols returns the valid values of Options.Protocol.
func Protocols() []string { return []string{"etcd", "http", "mariadb", "postgresql", "redis"} }

// Plan returns the files to create in dir. If dir already has a system file and o asks for workflows, it returns
// only the missing files of those.
func Plan(dir string, o Options) (files []File, err error) {
	switch {
	case !slices.Contains(Languages(), o.Language):
		return nil, fmt.Errorf("--language: unknown language %q: use %s", o.Language, strings.Join(Languages(), " or "))
	case o.Protocol != "" && !slices.Contains(Protocols(), o.Protocol):
		return nil, fmt.Errorf("--protocol: there is no client for %q: use one of %s, or omit the flag and write your own",
			o.Protocol, strings.Join(Protocols(), ", "))
	case o.Protocol != "" && o.Language != Python:
		return nil, fmt.Errorf("--language: the client for %s is written in Python: omit the flag", o.Protocol)
	case o.Protocol != "":
		files, err = forProtocol(o.Protocol)
	default:
		files = withStandIn(o.Language)
	}
	if err != nil {
		return nil, err
	}
	if _, err := os.Lstat(filepath.Join(dir, SystemFile)); err == nil && o.CI && o.Protocol == "" {
		return missingIn(dir, ciFiles(dir, existingTest(dir))), nil
	}
	existing, err := containersIn(dir)
	if err != nil {
		return nil, err
	}
	if existing != nil {
		files = existing.replaceServer(files)
	}
	if o.CI {
		files = append(files, ciFiles(dir, files)...)
	}
	return files, nil
}

// Edits returns a sentence for each change that the user must make to the planned files before the first run.
func Edits(files []File, o Options) (edits []string) {
	if files[0].Path != SystemFile {
		return nil
	}
	inContainers := nodesOf(files[0]).inContainers()
	if o.Protocol != "" && !inContainers {
		edits = append(edits, "Put your server's command in the key start of "+SystemFile+".")
	}
	if o.Protocol == "http" {
		edits = append(edits, "Put your server's routes in "+files[1].Path+".")
	} else if o.Protocol == "" && inContainers {
		edits = append(edits, "Adapt "+files[1].Path+" to your server's protocol, or start over with --protocol.")
	}
	return edits
}

const (
	startScript = "coup_start.sh"

	systemPurpose = "tells coup how to start a node"
	clientPurpose = "sends coup's operations to a node"
	serverPurpose = "stands in for your system"
)

// withStandIn returns a test of a stand-in server. The names have a prefix so that they fit into an existing project.
func withStandIn(language string) []File {
	system := File{SystemFile, systemPurpose, template(language+".toml") + template("options.toml")}
	if language == Python {
		return []File{system,
			{"coup_client.py", clientPurpose, template("client.py")},
			{"coup_server.py", serverPurpose, template("server.py")}}
	}
	// The build constraint keeps the files out of the user's own package. It does not apply to a file that is named on
	// the command line of go build.
	const ignored = "//go:build ignore\n\n"
	_, kit, _ := strings.Cut(file.GoKit, "\npackage kit\n")
	return []File{system,
		{"coup_client.go", clientPurpose, ignored + template("client.go.txt")},
		{"coup_kit.go", "implements coup's client protocol",
			ignored + "// This is a copy of coup's client kit for Go.\npackage main\n" + kit},
		{"coup_server.go", serverPurpose, ignored + template("server.go.txt")}}
}

// clientFor returns the source of the ready-made client for a protocol.
func clientFor(protocol string) (string, error) {
	text, err := templates.ReadFile("templates/" + protocol + "_client.py")
	client := string(text)
	if err != nil {
		if client, err = catalogue.ReadFile(protocol, "client.py"); err != nil {
			return "", err
		}
	}
	for _, e := range clientEdits[protocol] {
		if strings.Count(client, e.old) != 1 {
			return "", fmt.Errorf("the client for %s must contain %q once", protocol, e.old)
		}
		client = strings.Replace(client, e.old, e.new, 1)
	}
	return client, nil
}

// forProtocol returns a test that uses the ready-made client for a product, and starts that product as an example.
func forProtocol(protocol string) ([]File, error) {
	client, err := clientFor(protocol)
	if err != nil {
		return nil, err
	}
	files := []File{
		{SystemFile, systemPurpose, template(protocol + ".toml")},
		{"coup_client.py", clientPurpose, client},
	}
	if script, err := catalogue.ReadFile(protocol, "start.sh"); err == nil {
		files = append(files, File{startScript, "starts " + protocol + ", as an example", script})
	}
	return files, nil
}

func template(name string) string {
	text, err := templates.ReadFile("templates/" + name)
	if err != nil {
		panic(err) // the names are constants, and the tests use all of them
	}
	return string(text)
}

// Write creates all files in dir, or none. If one exists, the error matches [fs.ErrExist].
func Write(dir string, files []File) (err error) {
	for _, f := range files {
		if _, err := os.Lstat(filepath.Join(dir, f.Path)); err == nil {
			return fmt.Errorf("%s: %w", f.Path, fs.ErrExist)
		}
	}
	var created []string
	defer func() {
		if err != nil {
			for _, path := range created {
				err = errors.Join(err, os.Remove(path))
			}
		}
	}()
	for _, f := range files {
		path := filepath.Join(dir, f.Path)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if err != nil {
			return err
		}
		created = append(created, path)
		_, err = out.WriteString(f.Text)
		if err := errors.Join(err, out.Close()); err != nil {
			return err
		}
	}
	return nil
}
