package reservations

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"

	"coup/cluster"
	"coup/couptest"
	"coup/history"
	"coup/workload"
)

// System describes the store, whose program is at path.
func System(path string) *couptest.Server {
	return &couptest.Server{
		SystemName: "box-office", Path: path, Workloads: []string{"reservations"}, Ask: ask,
		Arguments: func(l cluster.Launch) []string { return []string{"-data", l.Data} },
	}
}

// ask executes one operation.
func ask(ctx context.Context, url string, op workload.Op) (history.Value, error) {
	url += fmt.Sprintf("/%s/%s", op.F, op.Key)
	if op.F == "reserve" {
		url += fmt.Sprint("?seats=", op.Value)
	}
	request, err := http.NewRequestWithContext(ctx, "POST", url, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if dial, ok := errors.AsType[*net.OpError](err); ok && dial.Op == "dial" {
		return nil, couptest.Failed(err) // the request was never sent
	} else if err != nil {
		return nil, err // the outcome is unknown
	}
	defer response.Body.Close()
	var seats history.Int
	_, err = fmt.Fscanln(response.Body, &seats)
	return seats, err
}
