package pebblefs

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"coup/cluster/memory"
	"coup/host"
)

func open(t *testing.T, disk host.Disk) *pebble.DB {
	db, err := pebble.Open("db", &pebble.Options{FS: New(disk), Logger: quiet{}, MemTableSize: 64 << 10})
	require.NoError(t, err)
	return db
}

type quiet struct{}

func (quiet) Infof(string, ...any)              {}
func (quiet) Errorf(string, ...any)             {}
func (quiet) Fatalf(format string, what ...any) { panic(fmt.Sprintf(format, what...)) }

// Catches a database that loses synced data in a power loss, and a simulation that never loses unsynced data.
func TestADatabaseSurvivesPowerFailures(t *testing.T) {
	lost := 0
	for seed := range uint64(10) {
		random, disk := rand.New(rand.NewPCG(seed, 0)), memory.NewDisk()
		kept := map[string]string{}
		for range 4 {
			db := open(t, disk)
			for key, value := range kept {
				held, closer, err := db.Get([]byte(key))
				require.NoError(t, err, "seed %d: %s", seed, key)
				require.Equal(t, value, string(held), "seed %d: %s", seed, key)
				require.NoError(t, closer.Close())
			}
			if _, closer, err := db.Get([]byte("hasty")); err == nil {
				require.NoError(t, closer.Close())
			} else {
				require.ErrorIs(t, err, pebble.ErrNotFound)
				lost++
			}
			for range 100 {
				key, value := fmt.Sprint(random.IntN(100)), fmt.Sprintf("%02000d", random.Uint64()) // fills several tables
				require.NoError(t, db.Set([]byte(key), []byte(value), pebble.Sync))
				kept[key] = value
			}
			require.NoError(t, db.Set([]byte("hasty"), []byte("x"), pebble.NoSync))
			left, _ := disk.AfterPowerLoss(nil)
			require.NoError(t, db.Close())
			disk = left
		}
	}
	require.Greater(t, lost, 10) // at least once for each new database
}
