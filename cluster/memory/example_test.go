package memory_test

import (
	"fmt"
	"io"
	"log"
	"os"

	"coup/cluster/memory"
)

// Use a Disk to test your recovery code without a cluster. Only the synced part of this log survives a power loss.
func ExampleDisk_AfterPowerLoss() {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	disk := memory.NewDisk()
	file, err := disk.OpenFile("log", os.O_CREATE|os.O_WRONLY, 0o644)
	check(err)
	_, err = io.WriteString(file, "synced;")
	check(err)
	check(file.Sync())
	_, err = io.WriteString(file, "not synced;")
	check(err)

	after, _ := disk.AfterPowerLoss(nil)
	file, err = after.OpenFile("log", os.O_RDONLY, 0)
	check(err)
	content, err := io.ReadAll(file)
	check(err)
	fmt.Println(string(content))
	// Output: synced;
}
