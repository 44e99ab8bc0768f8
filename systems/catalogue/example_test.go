package catalogue_test

import (
	"fmt"
	"strings"

	"coup/systems/catalogue"
)

// A product can have several settings, such as these of Redis Cluster. Pass the name of one to --system.
func ExampleSettings() {
	for _, setting := range catalogue.Settings() {
		if strings.HasPrefix(setting.Name, "redis/cluster") {
			fmt.Println(setting.Name)
		}
	}
	// Output:
	// redis/cluster
	// redis/cluster-declared
	// redis/cluster-wait
}
