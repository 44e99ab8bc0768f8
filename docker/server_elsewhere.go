//go:build !linux

package docker

import (
	"context"
	"time"

	"github.com/moby/moby/api/types/container"
)

// watch does nothing, because the processes of containers are visible only on Linux.
func (*instance) watch(context.Context, *execution, time.Time) {}

// recordLogs returns nil, for the same reason.
func (*instance) recordLogs(*execution, container.InspectResponse, time.Time) logRecorder { return nil }
