// Package mistakes tests what coup tells a user who has set a test up incorrectly, and that it accepts correct servers
// which only look wrong. The tests start real products, so only `make setup-tests` runs all of them.
package mistakes
