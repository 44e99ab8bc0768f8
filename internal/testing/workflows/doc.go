// Package workflows tests the workflows of `coup init --ci` by running their commands as GitHub's runner would: in a
// fresh clone, as an ordinary user who may use sudo and Docker. `make workflow-tests` runs it.
package workflows
