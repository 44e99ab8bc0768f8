package server

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"coup/raftnode/api"
)

// A reporter logs requests that are slow, fail with a server error, or have an unknown outcome. Each gets one record
// with its whole timeline. Other requests are not logged.
type reporter struct {
	log  *slog.Logger
	slow time.Duration // threshold for a slow request

	mu      sync.Mutex
	since   time.Time // start of the one-second window that told counts
	told    int
	leftOut int // records suppressed since the last one that was logged
}

// mostTold limits the requests logged per second. Without a quorum, every request fails.
const mostTold = 20

// An account is the log record of a request.
type account struct {
	id, from, what string
	traceparent    string     // the client's W3C Trace Context header; may be empty
	status         int        // HTTP status of the response; 0 if there was none
	refusal        *api.Error // nil for none
	took           time.Duration
	trail          *trail
}

// notable reports whether a request with this outcome should be logged.
func (p *reporter) notable(status int, refusal *api.Error, took time.Duration) bool {
	return took >= p.slow || status == 0 || status >= http.StatusInternalServerError || refusal != nil && !refusal.Definite
}

// admits reports whether the rate limit allows another record, and returns how many were suppressed before it.
func (p *reporter) admits(now time.Time) (leftOut int, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.since) >= time.Second {
		p.since, p.told = now, 0
	}
	if p.told >= mostTold {
		p.leftOut++
		return 0, false
	}
	p.told++
	leftOut, p.leftOut = p.leftOut, 0
	return leftOut, true
}

// logRequest logs a request that has just ended, subject to the rate limit. It calls of only if the record is logged.
func (p *reporter) logRequest(now time.Time, of func() account) {
	leftOut, ok := p.admits(now)
	if !ok {
		return
	}
	a := of()
	message, end := "request was slow", "answered"
	attributes := []slog.Attr{
		slog.String("request", a.id), slog.String("from", a.from), slog.String("what", a.what), slog.Int("status", a.status),
	}
	if p.notable(a.status, a.refusal, 0) {
		message = "request failed"
	}
	if a.refusal != nil {
		end = "refused: " + a.refusal.Message
		if a.refusal.Leader != "" {
			end = "redirected to " + string(a.refusal.Leader)
		}
		attributes = append(attributes, slog.String("type", string(a.refusal.Type)),
			slog.Bool("definite", a.refusal.Definite))
	}
	if a.status == 0 {
		end = "ended without a response"
	}
	attributes = append(attributes, slog.Duration("took", a.took), slog.String("story", a.trail.formatTimeline(a.took, end)))
	if a.traceparent != "" {
		attributes = append(attributes, slog.String("traceparent", brief(a.traceparent)))
	}
	if leftOut > 0 {
		attributes = append(attributes, slog.Int("left_out_before", leftOut))
	}
	p.log.LogAttrs(context.Background(), slog.LevelWarn, message, attributes...)
}

// watchedAnswer is a ResponseWriter that records what the reporter needs.
type watchedAnswer struct {
	http.ResponseWriter
	trail   trail
	status  int        // 0 until a response is written
	refusal *api.Error // nil for none
}

func (w *watchedAnswer) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

func (w *watchedAnswer) Write(p []byte) (int, error) {
	w.status = cmp.Or(w.status, http.StatusOK)
	return w.ResponseWriter.Write(p)
}

// Unwrap is for http.ResponseController.
func (w *watchedAnswer) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// watched is middleware that assigns each request an ID, echoes it in the response, and logs slow and failed requests.
func (s *Server) watched(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id := requestID(r.Header.Get(api.RequestIDHeader))
		w.Header().Set(api.RequestIDHeader, id)
		answer := &watchedAnswer{ResponseWriter: w, trail: trail{begun: time.Now()}}
		// Deferred, because a handler that panics leaves the request's outcome unknown.
		defer func() {
			now := time.Now()
			took := now.Sub(answer.trail.begun)
			late := took
			if answer.trail.waits {
				late = 0
			}
			if !s.reporter.notable(answer.status, answer.refusal, late) || answer.trail.waits && r.Context().Err() != nil {
				return
			}
			if errors.Is(r.Context().Err(), context.Canceled) {
				answer.trail.add(step{after: took, kind: stepHungUp})
			}
			s.reporter.logRequest(now, func() account {
				return account{
					traceparent: r.Header.Get("Traceparent"),
					id:          id, from: r.RemoteAddr, what: brief(r.Method + " " + r.URL.Path),
					status: answer.status, refusal: answer.refusal, took: took, trail: &answer.trail,
				}
			})
		}()
		h.ServeHTTP(answer, r.WithContext(context.WithValue(r.Context(), trailKey{}, &answer.trail)))
	})
}

// brief truncates text for a log record.
func brief(text string) string {
	const most = 128
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most], "") + "..."
}
