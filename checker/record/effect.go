package record

import "coup/internal/faultspec"

// An Effect declares what a fault may do to files, processes, the network and the quorum.
type Effect = faultspec.Effect
