// Package failovers tests coup run --endpoints against real databases, which the tests start on loopback and fail over
// by scripts. Run them with make endpoint-tests.
package failovers
