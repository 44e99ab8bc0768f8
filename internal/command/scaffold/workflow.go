package scaffold

import (
	"path/filepath"
	"strings"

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

// workflow returns the GitHub Actions workflow for a test that consists of these files.
func workflow(test []File) File {
	var all, install string
	for _, f := range test {
		all += f.Text
	}
	for _, p := range ubuntuPackages {
		if strings.Contains(all, p.sign) {
			install += " " + p.packages
		}
	}
	if install != "" {
		install = "      - run: sudo apt-get update && sudo apt-get install -y" + install + "\n"
	}
	command := "coup"
	if file.UserChange(all) != "" {
		command = `sudo -E -H env "PATH=$PATH" coup`
	}
	text := strings.NewReplacer("      # INSTALL\n", install, "COUP", command).Replace(template("workflow.yml"))
	return File{".github/workflows/coup.yml", "runs the test on every change", text}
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
