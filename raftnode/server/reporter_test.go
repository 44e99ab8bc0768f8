package server

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
	"coup/raftnode/api/apipb"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
)

// records is a log that a test reads while it is written.
type records struct {
	mu    sync.Mutex
	lines bytes.Buffer
}

func (r *records) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lines.Write(line)
}

// logged is a record of a request.
type logged struct {
	Msg, Request, From, What, Type, Story string
	Status                                int
	Definite                              bool
	LeftOut                               int `json:"left_out_before"`
}

// of returns all log records about requests.
func (r *records) of(t *testing.T) (found []logged) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for line := range bytes.Lines(r.lines.Bytes()) {
		var one logged
		require.NoError(t, json.Unmarshal(line, &one))
		if one.Request != "" {
			found = append(found, one)
		}
	}
	return found
}

func (r *records) option(o *Options) { o.Logger = slog.New(slog.NewJSONHandler(r, nil)) }

// Request IDs are logged, so no client may choose one that forges log lines or fills the log.
func TestRequestIDs(t *testing.T) {
	for name, c := range map[string]struct {
		chosen string
		kept   bool
	}{
		"a word": {"job-7/step=2", true}, "as long as can be": {strings.Repeat("x", 64), true}, "none": {"", false},
		"too long": {strings.Repeat("x", 65), false}, "with a space": {"a b", false}, "with a line's end": {"a\nb", false},
		"no ASCII": {"é", false},
	} {
		got := requestID(c.chosen)
		require.Equal(t, c.kept, got == c.chosen, name)
		require.NotEmpty(t, got)
	}
	require.NotEqual(t, requestID(""), requestID(""))
}

// endings lists replica behaviors, the outcome of a write to each, and whether that write is logged.
var endings = map[string]struct {
	decide func(fsm.Command) outcome
	want   string // the end of the logged timeline; empty if nothing is logged
	kind   api.ErrorType
}{
	"success":    {func(fsm.Command) outcome { return outcome{result: answered} }, "", ""},
	"redirected": {func(fsm.Command) outcome { return outcome{err: &raft.NotLeaderError{Leader: "n2", Term: 4}} }, "", ""},
	"superseded": {func(fsm.Command) outcome { return outcome{err: replica.ErrSuperseded} }, "", ""},
	"in doubt": {func(fsm.Command) outcome { return outcome{err: replica.ErrFateUnknown} },
		"refused: " + replica.ErrFateUnknown.Error(), api.Unavailable},
	"refused by a node that is busy": {
		func(fsm.Command) outcome {
			return outcome{err: raft.ErrOverloaded}
		}, "refused: " + raft.ErrOverloaded.Error(), api.Overloaded,
	},
	"the request timed out": {nil, "refused: the request timed out; the request was started", api.Timeout},
}

// decidingLater returns a replica that, like a real one, completes a proposal only after it has returned its index.
func decidingLater(decide func(fsm.Command) outcome) *scripted {
	s := &scripted{}
	decided := 0
	s.process = func() error {
		for ; decide != nil && decided < len(s.proposals); decided++ {
			p := s.proposals[decided]
			o := decide(p.command)
			p.done(o.result, o.err)
		}
		return nil
	}
	return s
}

// Successful requests are not logged. Failed ones are, along with how far they got.
func TestOnlyWhatEndsBadlyIsTold(t *testing.T) {
	for name, c := range endings {
		told := func(t *testing.T, log *records, id, what string) {
			if c.want == "" {
				require.Empty(t, log.of(t))
				return
			}
			eventually(t, func() bool { return len(log.of(t)) == 1 })
			got := log.of(t)[0]
			require.Equal(t, "request failed", got.Msg)
			require.Equal(t, id, got.Request)
			require.Equal(t, what, got.What)
			require.Equal(t, string(c.kind), got.Type)
			require.Contains(t, got.From, "127.0.0.1:")
			require.Regexp(t, `^received; after \S+ proposed as entry 1 of term 3; after \S+ `+c.want+"$", got.Story)
		}
		options := func(log *records) func(*Options) {
			return func(o *Options) {
				log.option(o)
				o.SlowRequest = time.Hour
				if c.decide == nil {
					o.RequestTimeout = 300 * time.Millisecond
				}
			}
		}
		t.Run(name+" by HTTP", func(t *testing.T) {
			log := &records{}
			_, do := serving(t, decidingLater(c.decide), options(log))
			do("PUT", "/kv/k", `{"value":"v"}`)
			told(t, log, "r1", "PUT /kv/k")
		})
		t.Run(name+" by gRPC", func(t *testing.T) {
			log := &records{}
			_, open := listening(t, decidingLater(c.decide), options(log))
			stream := open()
			require.NoError(t, stream.Send(writes(7, 1)))
			gather(t, stream, 1)
			header, err := stream.Header()
			require.NoError(t, err)
			told(t, log, header.Get(api.RequestIDHeader)[0]+"-7", "write k")
		})
	}
}

// Slow successful requests are logged too, because they are the first sign of a slow disk.
func TestSlowRequestsAreTold(t *testing.T) {
	log := &records{}
	_, do := serving(t, &scripted{decide: func(fsm.Command) outcome { return outcome{result: answered} }},
		func(o *Options) {
			log.option(o)
			o.SlowRequest = time.Nanosecond
		})
	do("GET", "/kv/k", "")
	eventually(t, func() bool { return len(log.of(t)) == 1 })
	got := log.of(t)[0]
	require.Equal(t, "request was slow", got.Msg)
	require.Equal(t, http.StatusOK, got.Status)
	require.Regexp(t, "^received; after .* begun; after .* answered$", got.Story)
}

// changing is a replica whose keys have always just changed.
type changing struct{ *scripted }

func (changing) Watch(_ fsm.Span, after uint64, _ time.Duration, done func(replica.Result, error)) {
	done(replica.Result{Value: fsm.Events{Revision: after}.Encode()}, nil)
}

// Catches a log that fills with records of watches that wait as intended, or whose clients disconnect.
func TestWatchesAreNotSlow(t *testing.T) {
	log := &records{}
	s, open := listening(t, changing{&scripted{decide: func(fsm.Command) outcome { return outcome{result: answered} }}},
		func(o *Options) {
			log.option(o)
			o.SlowRequest = time.Nanosecond
		})
	ask := func(ctx context.Context, path string) int {
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", path, nil))
		return w.Code
	}
	require.Equal(t, http.StatusOK, ask(t.Context(), "/watch?after=1"))
	gone, leave := context.WithCancel(t.Context())
	leave()
	ask(gone, "/watch?after=1")
	stream := open()
	require.NoError(t,
		stream.Send(
			&apipb.Requests{Requests: []apipb.Request{{Id: 1, Op: apipb.Op_WATCH_KEYS, Search: &apipb.Search{After: 1}}}}))
	require.Nil(t, gather(t, stream, 1)[1].Refusal)
	require.Equal(t, http.StatusOK, ask(t.Context(), "/kv/k"))
	require.Len(t, log.of(t), 1)
	require.Equal(t, "GET /kv/k", log.of(t)[0].What)
}

// Catches a request whose outcome neither the client nor the log learns.
func TestRequestsWithoutAnswerAreTold(t *testing.T) {
	log := &records{}
	s, open := listening(t, &scripted{}, log.option)
	w := httptest.NewRecorder()
	require.Panics(t, func() {
		s.watched(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("a bug") })).ServeHTTP(w,
			httptest.NewRequest("GET", "/kv/k", nil))
	})
	require.Contains(t, log.of(t)[0].Story, "ended without a response")
	require.Equal(t, w.Header().Get(api.RequestIDHeader), log.of(t)[0].Request)

	stream := open()
	require.NoError(t, stream.Send(writes(1, 2)))
	eventually(t, func() bool { return s.underWay.Load() == 2 })
	require.NoError(t, stream.Send(writes(3, apipb.FrameRequests+1))) // ends the stream
	eventually(t, func() bool { return len(log.of(t)) == 3 })
	require.Contains(t, log.of(t)[2].Story, "ended without a response")
}

// When all requests fail, logging must not make matters worse. The log reports how many records were omitted.
func TestStoriesAreBounded(t *testing.T) {
	log := &records{}
	p := reporter{log: slog.New(slog.NewJSONHandler(log, nil)), slow: time.Second}
	now := time.Now()
	end := func(after time.Duration) {
		p.logRequest(now.Add(after), func() account { return account{id: "r", trail: &trail{}} })
	}
	for range mostTold + 5 {
		end(0)
	}
	require.Len(t, log.of(t), mostTold)
	end(time.Second)
	got := log.of(t)
	require.Len(t, got, mostTold+1)
	require.Equal(t, 5, got[mostTold].LeftOut)
}

// The record of a long admin command keeps its latest steps, and reports how many were omitted.
func TestTrailKeepsTheLatestSteps(t *testing.T) {
	all := trail{begun: time.Now()}
	for term := range uint64(10) {
		for range 2 {
			all.recordLeader(replica.Status{Term: term + 1, Leader: "n2"})
		}
	}
	story := all.formatTimeline(time.Second, "answered")
	require.Regexp(t,
		`^received; 2 steps omitted; after \S+ n2 leads term 3; .*; after \S+ n2 leads term 10; after 1s answered$`, story)
	require.NotContains(t, story, "term 2;")
	var none *trail
	none.recordLeader(replica.Status{})
	none.add(step{})
}

// goodWay runs a frame of successful requests through the API, without network and replica.
func goodWay(b testing.TB) (frame int, way func()) {
	m := NewMetrics()
	s := New(Options{ID: "n1", Loop: NewLoop(m), Metrics: m})
	e := newExchange(s)
	b.Cleanup(e.abandon)
	requests, told, turn := writes(1, 32).Requests, &apipb.Answer{}, &batch{}
	return len(requests), func() {
		e.submitFrame(requests)
		s.loop.dequeue(turn)
		for _, q := range turn.requests {
			s.loop.begin(q, instant{}, 1)
		}
		for _, a := range e.unsent {
			a.fillAnswer(told, time.Now())
			*told = apipb.Answer{}
		}
		e.unsent, e.unsentBytes = e.unsent[:0], 0
		e.hold(-e.held)
		e.flush()
		clear(s.loop.flushers)
		s.loop.flushers = s.loop.flushers[:0]
	}
}

// instant is a replica that answers at once.
type instant struct{ Replica }

func (instant) Propose(_ fsm.Command, done func(replica.Result, error)) (index, term uint64) {
	done(answered, nil)
	return 1, 1
}

func BenchmarkGoodWay(b *testing.B) {
	frame, way := goodWay(b)
	b.ReportAllocs()
	for b.Loop() {
		way()
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*frame), "ns/request")
}

// A successful request allocates nothing for the log. The remaining allocations are a response and a callback per
// request, and two slices per frame.
func TestGoodRequestsAllocateNothingForTheLog(t *testing.T) {
	frame, way := goodWay(t)
	require.LessOrEqual(t, testing.AllocsPerRun(100, way), float64(2*frame+2))
}
