package builtin_test

import (
	"fmt"
	"log"
	"strings"

	"coup/systems/builtin"
)

// Find resolves the argument of --system. The default is raftnode.
func ExampleFind() {
	for _, name := range []string{"etcd", ""} {
		system, err := builtin.Find(name)
		if err != nil {
			log.Fatal(err)
		}
		product, _, _ := strings.Cut(system.Name(), "@") // a version may follow
		fmt.Println(product)
	}
	// Output:
	// etcd
	// raftnode
}
