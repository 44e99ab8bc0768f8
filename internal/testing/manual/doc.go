// Package manual has only tests. `make test` checks that the manual's Go code compiles, and that the Go names in its
// text exist. `make manual-tests` executes the commands that README.md, CONTRIBUTING.md and the pages in docs show,
// page by page and in order, each page in an empty directory.
//
// A command is a line of a code block that starts coup, make, go or a program or script of the repository, or a code
// span in which a subcommand of coup has an argument. The table in rules_test.go shortens long commands, creates the
// files that a page leaves to its reader, and says which exit codes are acceptable. A command that no rule matches runs
// as shown, and must exit with code 0.
package manual
