package endpoints

import (
	"context"
	"fmt"
	"strings"
)

// The queries for the traces that schema changes leave in a namespace, and that the workload's transactions do not.
// Those may rebuild items_pkey.
const (
	postgreSQLCatalog = `select oid, relfilenode, pg_stat_get_vacuum_count(oid) from pg_class
		where relnamespace = '%s'::regnamespace and relname <> 'items_pkey' order by oid`
	mySQLCatalog = `select table_name, concat(create_time) from information_schema.tables where table_schema = '%s'
		union select table_name, index_name from information_schema.statistics where table_schema = '%s'
		union select table_name, column_default from information_schema.columns where table_schema = '%s' order by 1, 2`
)

// watchCatalog runs a schema change, and records whether it has changed the catalog. coup sees no files or logs of an
// endpoint, so nothing else could prove an effect.
func (s *System) watchCatalog(ctx context.Context, node, operation string, change func() error) error {
	if _, proven := s.effects.Load(operation); proven {
		return change()
	}
	before := s.catalog(ctx, node)
	if err := change(); err != nil || before == "" {
		return err
	}
	if after := s.catalog(ctx, node); after != "" && after != before {
		s.effects.Store(operation, true)
	}
	return nil
}

// catalog describes the tables of the workload sql at a node. It returns "" if that fails.
func (s *System) catalog(ctx context.Context, node string) (text string) {
	t, namespace := s.target(node), s.sqlState().namespace
	_ = s.protocol.within(ctx, t, namespace, &t.budget, func(c session) error {
		at := c.(*sqlSession)
		rows, err := at.queryRecords(ctx, strings.ReplaceAll(at.catalog, "%s", namespace))
		if err == nil {
			text = fmt.Sprint(rows)
		}
		return err
	})
	return text
}

// MaintenanceEffect returns what a maintenance operation was seen to do, or "".
func (c *Cluster) MaintenanceEffect(operation string) string {
	if _, proven := c.system.effects.Load(operation); proven {
		return "the server's catalog changed"
	}
	return ""
}
