package file_test

import (
	"fmt"
	"log"

	"coup/systems/file"
)

// Read validates a system file without starting anything. The result can be the System of a couptest.Plan.
func ExampleRead() {
	system, err := file.Read("../../examples/redis/redis.toml")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(system.Name(), "serves clients on port", system.Traits().Port)
	// Output: redis serves clients on port 6379
}
