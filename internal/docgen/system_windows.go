package docgen

import (
	"fmt"

	"golang.org/x/sys/windows"
)

// system returns the operating system's name and version.
func system() (string, error) {
	v := windows.RtlGetVersion()
	return fmt.Sprintf("Windows %d.%d.%d", v.MajorVersion, v.MinorVersion, v.BuildNumber), nil
}
