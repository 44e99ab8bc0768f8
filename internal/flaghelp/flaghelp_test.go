package flaghelp

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestASwitchIsShownByItsNameAlone(t *testing.T) {
	cmd := &cobra.Command{Use: "tool"}
	cmd.Flags().Bool("quiet", false, "print less")
	cmd.Flags().Bool("sync", true, "wait for the disk")
	cmd.Flags().Int("nodes", 3, "size")
	Use(cmd, 80)
	require.Contains(t, cmd.UsageString(), `
      --nodes int   size (default 3)
      --quiet       print less
      --sync        wait for the disk (default true)
`)
}
