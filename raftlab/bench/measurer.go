package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/internal/docgen"
	"coup/internal/process"
	"coup/internal/version"
)

// A measurer runs the benchmarks, alternating between the products.
type measurer struct {
	options
	dir     string // directory for logs and credentials
	machine string // description of the hardware
}

// all runs the requested benchmarks. The page's sections for the other benchmarks are left unchanged.
func (m *measurer) all(ctx context.Context) error {
	for _, kind := range []struct {
		wanted  bool
		measure func(context.Context) error
	}{
		{len(m.clients) > 0, m.underLoad}, {m.idle > 0, m.atRest}, {m.sessions > 0, m.sessionsAtWork},
		{len(m.starts) > 0, m.starting}, {m.snapshot > 0, m.sending}, {m.kills > 0, m.withoutLeader},
	} {
		if kind.wanted {
			if err := kind.measure(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// tell prints a benchmark's results and, with --write, updates its section of the page.
func (m *measurer) tell(name, text string, tables ...[][]string) error {
	for _, table := range tables {
		text += "\n" + docgen.Table(table)
	}
	say("\n%s", text)
	if m.write == "" {
		return nil
	}
	by := "`make bench` and `make bench-peers` measure this and write it here."
	if name == "start" || name == "snapshot" {
		by = fmt.Sprintf("`make bench-%s` measures this and writes it here.", name)
	}
	return docgen.Write(m.write, "Performance", name, by, text)
}

// underLoad measures every cell for every product.
func (m *measurer) underLoad(ctx context.Context) (err error) {
	var k *keys
	if m.secure {
		if k, err = newKeys(m.dir); err != nil {
			return err
		}
	}
	products := m.products(k)
	var cells []cell
	loaded := map[cell][]measurement{} // one measurement per product
	for _, nodes := range m.nodes {
		own := len(cells)
		for _, clients := range m.clients {
			for _, operation := range []string{write, read} {
				cells = append(cells, cell{nodes, clients, operation})
				loaded[cells[len(cells)-1]] = make([]measurement, len(products))
			}
		}
		for range m.rounds {
			for i, p := range products {
				err := m.with(ctx, p, nodes, func(c *running) error {
					if err := m.load.preload(ctx, c); err != nil {
						return err
					}
					for _, what := range cells[own:] {
						measured, err := m.cell(ctx, c, m.load, what)
						if err != nil {
							return err
						}
						say("%-8s  %d nodes, %3d clients, %-5s  %6.0f/s  p50 %.2fms  p99 %.2fms  %.0fµs of processor time each",
							p.label, what.nodes, what.clients, what.operation, measured.perSecond(), measured.quantile(50),
							measured.quantile(99), measured.cpuEach())
						loaded[what][i].add(measured)
					}
					return nil
				})
				if err != nil {
					return err
				}
			}
		}
	}
	if m.secure {
		return m.tell("secure", fmt.Sprintf(`Nodes that are started with `+"`--secure`"+`, whose clients show a token, take turns with nodes in the
clear: %d rounds of %v a cell, values of %d bytes. Clients encrypt on the same processors.
%s.
`, m.rounds, m.load.duration, m.load.valueSize, m.machine), secured(products, cells, loaded))
	}
	var names, sharing []string
	for _, p := range products {
		each := "one each"
		if p.shared > 0 {
			each = fmt.Sprint(p.shared)
		}
		names, sharing = append(names, p.label), append(sharing, p.label+" "+each)
	}
	order := strings.Join(names, " / ")
	err = m.tell("peers", fmt.Sprintf(`raftnode and etcd %s, each built with the same Go and started with its own settings, in turns on one machine:
%s.
Nodes, clients and disk share it. Each cell has %s.

%d keys, values of %d bytes. Every client asks the leader, one operation at a time. raftnode is asked by gRPC, and HTTP is raftnode asked
by HTTP. Connections of all clients together: %s.
Every write is synced to disk on a majority, every read is linearizable. Rounds: %d, of %v a cell.
`, version.File(m.etcd), m.machine, order, m.load.keys, m.load.valueSize, strings.Join(sharing, ", "), m.rounds,
		m.load.duration), table(cells, loaded,
		column{"ops/s", whole, (*measurement).perSecond},
		column{"p50 ms", hundredths, func(one *measurement) float64 { return one.quantile(50) }},
		column{"p99 ms", hundredths, func(one *measurement) float64 { return one.quantile(99) }}))
	return errors.Join(err, m.tell("resources", fmt.Sprintf(`Processor time of all nodes together, and of the clients. Memory of the largest node: with the files that it maps, its
program among them (RSS), and without any file (own). Each cell has %s.
`, order), table(cells, loaded,
		column{"CPU µs/op", whole, (*measurement).cpuEach},
		column{"client CPU µs/op", whole, (*measurement).askingEach},
		column{"RSS MB", megabytes, func(one *measurement) float64 { return float64(one.rss) }},
		column{"own MB", megabytes, func(one *measurement) float64 { return float64(one.own) }})))
}

// A column is one metric in a table. Each of its entries lists the values of all products.
type column struct {
	name string
	show func(float64) string
	of   func(*measurement) float64
}

// table returns a table with one row per cell and one column per metric.
func table(cells []cell, loaded map[cell][]measurement, columns ...column) [][]string {
	rows := [][]string{{"operation", "nodes", "clients"}}
	for _, column := range columns {
		rows[0] = append(rows[0], column.name)
	}
	for _, c := range cells {
		row := []string{c.operation, fmt.Sprint(c.nodes), fmt.Sprint(c.clients)}
		for _, column := range columns {
			var figures []string
			for _, one := range loaded[c] {
				figures = append(figures, column.show(column.of(&one)))
			}
			row = append(row, strings.Join(figures, " / "))
		}
		rows = append(rows, row)
	}
	return rows
}

// secured returns a table of the throughput that each product retains with TLS and tokens. The products come in pairs,
// plaintext first.
func secured(products []product, cells []cell, loaded map[cell][]measurement) [][]string {
	rows := [][]string{{"operation", "by", "nodes", "clients", "ops/s", "with TLS and tokens", "left", "CPU µs/op",
		"with TLS and tokens"}}
	for _, c := range cells {
		for i := 0; i < len(products); i += 2 {
			clear, tls := loaded[c][i], loaded[c][i+1]
			by := map[string]string{"raftnode": "gRPC", "HTTP": "HTTP"}[products[i].label]
			rows = append(rows, []string{c.operation, by, fmt.Sprint(c.nodes), fmt.Sprint(c.clients),
				whole(clear.perSecond()), whole(tls.perSecond()),
				fmt.Sprintf("%.0f %%", 100*tls.perSecond()/clear.perSecond()), whole(clear.cpuEach()),
				whole(tls.cpuEach())})
		}
	}
	return rows
}

func (m *measurer) largest() int { return m.nodes[len(m.nodes)-1] }

// beside measures each system once, regardless of client API. It returns a table with one row per metric, which gives
// each system's value and the other systems' ratios to the last one.
func (m *measurer) beside(ctx context.Context, measure func(*running) (measurement, error),
	columns ...column) ([][]string, error) {
	products := slices.CompactFunc(m.products(nil), func(a, b product) bool { return a.Name() == b.Name() })
	measured := make([]measurement, len(products))
	for i, p := range products {
		err := m.with(ctx, p, m.largest(), func(c *running) (err error) {
			measured[i], err = measure(c)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	rows := [][]string{{""}}
	others := len(products) - 1
	for _, p := range products {
		rows[0] = append(rows[0], p.label)
	}
	for _, p := range products[:others] {
		rows[0] = append(rows[0], "ratio "+p.label)
	}
	for _, c := range columns {
		row, last := []string{c.name}, c.of(&measured[others])
		for _, one := range measured {
			row = append(row, c.show(c.of(&one)))
		}
		for _, one := range measured[:others] {
			ratio := "-"
			if last > 0 {
				ratio = hundredths(c.of(&one) / last)
			}
			row = append(row, ratio)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// settling is how long nodes run before they are considered idle.
const settling = 2 * time.Second

// atRest measures the resource usage of idle nodes.
func (m *measurer) atRest(ctx context.Context) error {
	rows, err := m.beside(ctx, func(c *running) (measured measurement, err error) {
		if err := process.Sleep(ctx, settling); err != nil {
			return measured, err
		}
		measured, err = c.measure(ctx, func(*measurement) error { return process.Sleep(ctx, m.idle) })
		say("%-8s  %d idle nodes for %v: %v of processor time", c.product.label, m.largest(), m.idle, measured.cpu)
		return measured, err
	}, column{"CPU s, all", hundredths, func(one *measurement) float64 { return one.cpu.Seconds() }},
		column{"CPU of one core, a node, %", hundredths, func(one *measurement) float64 {
			return 100 * one.cpu.Seconds() / m.idle.Seconds() / float64(m.largest())
		}},
		column{"RSS MB, the largest", megabytes, func(one *measurement) float64 { return float64(one.rss) }},
		column{"own MB of that, the largest", megabytes, func(one *measurement) float64 { return float64(one.own) }})
	if err != nil {
		return err
	}
	return m.tell("idle", fmt.Sprintf("%d nodes without clients, for %v. %s.\n", m.largest(), m.idle, m.machine), rows)
}

// withoutLeader measures each product's failover time by killing its leader repeatedly.
func (m *measurer) withoutLeader(ctx context.Context) error {
	rows, err := m.beside(ctx, func(c *running) (measurement, error) {
		measured := measurement{latency: newHistogram()}
		for range m.kills {
			took, err := c.failover(ctx)
			if err = errors.Join(err, measured.latency.RecordValue(took.Microseconds())); err != nil {
				return measured, err
			}
			say("%-8s  leader killed: the first write succeeded after %v", c.product.label, took.Round(time.Millisecond))
		}
		return measured, nil
	}, column{"median ms", whole, func(one *measurement) float64 { return one.quantile(50) }},
		column{"shortest ms", whole, func(one *measurement) float64 { return one.quantile(0) }},
		column{"longest ms", whole, func(one *measurement) float64 { return one.quantile(100) }})
	if err != nil {
		return err
	}
	return m.tell("failover", fmt.Sprintf(`The leader of %d nodes is killed by SIGKILL, %d times. The time is until the first write succeeds: a client asks
each node that is left, and again after %v without an answer, or %v after a refusal. %s.
`, m.largest(), m.kills, attemptBound, attemptPause, m.machine), rows)
}

// Formatters for table values.
func whole(f float64) string      { return fmt.Sprintf("%.0f", f) }
func hundredths(f float64) string { return fmt.Sprintf("%.2f", f) }
func megabytes(f float64) string  { return whole(f / 1e6) }
