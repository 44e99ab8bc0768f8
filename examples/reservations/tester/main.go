// Command tester has all of coup's commands, and also the workload of package reservations.
package main

import (
	"coup"
	"coup/examples/reservations"
)

func main() { coup.Main(reservations.System("./node")) }
