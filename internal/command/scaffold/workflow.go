package scaffold

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"coup/internal/campaign/regression"
	"coup/internal/format"
	"coup/internal/plaintext"
	"coup/systems/file"
)

// ubuntuPackages lists the packages that the generated files need, each with the text that shows the need.
var ubuntuPackages = []struct{ sign, packages string }{
	{"redis-server", "redis-server"},
	{`"etcd",`, "etcd-server"},
	{"/usr/lib/postgresql/", "postgresql"},
	{"import psycopg2", "python3-psycopg2"},
	{"mariadbd", "mariadb-server galera-4 rsync"},
	{"import pymysql", "python3-pymysql"},
}

// nightlyProfile is the name of the profile that the scheduled workflow runs.
const nightlyProfile = "coup-nightly.toml"

// nodes holds the keys of a system file that select containers.
type nodes struct{ Image, Build, Compose, Project string }

func nodesOf(system File) (n nodes) {
	_ = toml.Unmarshal([]byte(system.Text), &n) // `coup run` reports an invalid file
	return n
}

func (n nodes) inContainers() bool { return n != nodes{} }

// step returns the step of a workflow that provides what coup does not build or start itself, or "".
func (n nodes) step() string {
	var command string
	switch {
	case n.Image != "":
		command = "docker image inspect " + format.Quote(n.Image) + " >/dev/null || docker pull " + format.Quote(n.Image)
	case n.Compose != "":
		command = "docker compose -f " + format.Quote(n.Compose) + " pull --ignore-buildable --ignore-pull-failures"
	case n.Project != "":
		command = "docker compose -p " + format.Quote(n.Project) + " up --detach --build"
	default:
		return ""
	}
	return "      - run: " + strconv.Quote(command) + "\n"
}

// goModule returns the path of the go.mod of the project in dir. If there is none yet, that is where it would be.
func goModule(dir string) string {
	for _, pattern := range []string{"go.mod", "*/go.mod"} {
		found, _ := fs.Glob(os.DirFS(dir), pattern) // the pattern is well formed
		for _, name := range found {
			if name != "coup/go.mod" && plainPath.MatchString(name) {
				return name
			}
		}
	}
	return "go.mod"
}

// plainPath matches the paths that need no quoting in a workflow.
var plainPath = regexp.MustCompile(`^\w[\w./-]*$`)

// ciFiles returns the GitHub Actions workflows and their profile, for a test in dir that consists of these files. The
// first is the system file. They leave the environment to coup, so that they still work after that file has changed.
func ciFiles(dir string, test []File) []File {
	nodes := nodesOf(test[0])
	var all, install string
	for _, f := range test {
		all += f.Text
	}
	for _, p := range ubuntuPackages {
		forClient := strings.HasPrefix(p.sign, "import ")
		if strings.Contains(all, p.sign) && (forClient || !nodes.inContainers()) {
			install += " " + p.packages
		}
	}
	if install != "" {
		install = "      - run: sudo apt-get update && sudo apt-get install -y" + install + "\n"
	}
	command := `sudo -E env "PATH=$PATH" coup` // with the user's home, which has toolchains and Docker's logins
	if file.UserChange(all) != "" {
		command = `sudo -E -H env "PATH=$PATH" coup`
	}
	flag := "--keep-going"
	profile := template("nightly.toml")
	if nodes.Project != "" { // coup cannot replace these containers, and needs consent to restart them on its file system
		flag = "--disk-helper"
		profile += "disk-helper = true\n"
	}
	regressions := strings.NewReplacer("DIRECTORY", regression.Directory, "COUP", command, "FLAG", flag).Replace(
		template("regressions.yml"))
	workflow := func(name, when string, pairs ...string) File {
		pairs = append(pairs, "      # INSTALL\n", install, "      # CONTAINERS\n", nodes.step(),
			"GO_MODULE", goModule(dir), "COUP", command, "WORKFLOW", name, "WHEN", when)
		return File{".github/workflows/" + name + ".yml", "runs the test " + when,
			strings.NewReplacer(pairs...).Replace(template("workflow.yml"))}
	}
	return []File{
		{nightlyProfile, "lists the tests of a night", profile},
		workflow("coup-nightly", "every night", "MINUTES", "50",
			"      # RESTORE\n", template("restore.yml"), "      # SAVE\n", template("save.yml"),
			"TRIGGER", "on:\n  schedule:\n    - cron: '23 2 * * *'\n  workflow_dispatch:\nconcurrency: coup-nightly",
			"      # REGRESSIONS\n", "", "ARGUMENTS", "batch --profile "+nightlyProfile),
		workflow("coup", "on every change", "MINUTES", "30", "      # RESTORE\n", "", "      # SAVE\n", "",
			"TRIGGER", "on: [push, pull_request]\nconcurrency:\n  group: coup-${{ github.ref }}\n  cancel-in-progress: true",
			"      # REGRESSIONS\n", regressions, "ARGUMENTS", "run --duration 2m "+flag),
	}
}

// missingIn returns the files that dir lacks. If it has them all, it returns them all, so that Write reports that.
func missingIn(dir string, files []File) []File {
	missing := slices.DeleteFunc(slices.Clone(files), func(f File) bool {
		_, err := os.Lstat(filepath.Join(dir, f.Path))
		return err == nil
	})
	if len(missing) == 0 {
		return files
	}
	return missing
}

// existingTest returns the system file in dir, and the scripts beside it that it names.
func existingTest(dir string) []File {
	system, _ := plaintext.ReadConfig(filepath.Join(dir, SystemFile)) // `coup run` reports an unreadable file
	test := []File{{Text: string(system)}}
	separates := func(r rune) bool { return strings.ContainsRune("\"' \n", r) }
	for word := range strings.FieldsFuncSeq(string(system), separates) {
		if ext := filepath.Ext(word); filepath.IsLocal(word) && (ext == ".sh" || ext == ".py") {
			script, _ := plaintext.ReadConfig(filepath.Join(dir, word))
			test = append(test, File{Text: string(script)})
		}
	}
	return test
}
