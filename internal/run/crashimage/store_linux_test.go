package crashimage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// newStore returns the system whose nodes are the program teststore. outside is a directory that is not the node's.
func newStore(behavior, outside string) *systems.Server {
	return &systems.Server{SystemName: "store",
		Arguments: func(l cluster.Launch) []string {
			return []string{behavior, l.Data, outside, l.Address, l.Peers[0].Address, fmt.Sprint(":", cluster.ClientPort)}
		},
		Ask: func(ctx context.Context, url string, op workload.Op) (history.Value, error) {
			if op.F == history.Write {
				url += fmt.Sprint("/", op.Key, "?", op.Value)
			} else {
				url += "/" + op.Key
			}
			request, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
			request.Close = true
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				return nil, err
			}
			defer response.Body.Close()
			text, err := io.ReadAll(response.Body)
			if response.StatusCode != http.StatusOK {
				return nil, systems.Failed(errors.New(strings.TrimSpace(string(text))))
			}
			if n, invalid := strconv.Atoi(string(text)); invalid == nil {
				return history.Int(n), err
			}
			return nil, err
		}}
}
