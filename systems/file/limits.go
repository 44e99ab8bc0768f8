package file

import (
	"fmt"
	"path"
	"strings"
	"time"

	"coup/checker/doubt"
	"coup/cluster"
	"coup/systems"
)

// validateLimits checks the limits and the file system that the system declares, and parses max_clock_offset.
func (s *System) validateLimits() (err error) {
	if size := s.MaxValueSize; size != 0 && size < systems.MinValueLimit {
		return fmt.Errorf("max_value_size: %d is too small: give a number of bytes, at least %d", size,
			systems.MinValueLimit)
	}
	if name := s.FileSystem; name != "" && name != cluster.Ext4 && name != cluster.XFS {
		return fmt.Errorf("file_system: coup cannot simulate a power loss on %q: use ext4 or xfs, or remove the "+
			"key and run with --lose-unsynced=posix, which comes closest", name)
	}
	for _, text := range s.ExpectedErrors {
		if strings.TrimSpace(text) == "" {
			return fmt.Errorf("expected_errors: %q would match every error: give a part of the error's text", text)
		}
	}
	if err := doubt.ValidateAccepted(s.AcceptedDoubts); err != nil {
		return fmt.Errorf("accepted_doubts: %w", err)
	}
	if text := s.QuorumLossExit; text != "" && strings.TrimSpace(text) == "" {
		return fmt.Errorf("quorum_loss_exit: %q would match every exit: give a part of the node's last message", text)
	}
	for _, pattern := range s.OptionalLogs {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" || strings.Contains(pattern, "/") {
			return fmt.Errorf(`optional_logs: %q must be a file name without a directory, or a pattern such as "job-*.log"`,
				pattern)
		}
	}
	if err := s.validateGrowth(); err != nil {
		return err
	}
	s.clockOffset, err = duration("max_clock_offset", s.MaxClockOffset, time.Hour)
	return err
}
