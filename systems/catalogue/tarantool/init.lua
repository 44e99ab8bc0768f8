-- A Tarantool server whose keys are registers. Clients call its functions through the console.
-- Usage: init.lua ADDRESS PORT DIRECTORY WAL_MODE [repair]
local address, port, data, wal_mode = unpack(arg)
local repair = arg[5] == 'repair'

function write(key, value) box.space.registers:replace{key, value} end
-- read writes, too: Tarantool shows changes before they are in the log, and with this all are that were found.
function read(key)
    box.begin()
    local found = box.space.registers:get(key)
    write('mark', 0)
    box.commit()
    return found and found[2] or 'none'
end
function cas(key, old, new)
    local found = box.space.registers:get(key)
    if found and found[2] == old then
        write(key, new)
        return true
    end
    return read(key) == old and error('changed meanwhile')
end

-- Without force_recovery, Tarantool refuses to load a log that a torn write has left ending in zeros.
box.cfg{work_dir = data, wal_mode = wal_mode, force_recovery = repair}
box.schema.space.create('registers', {if_not_exists = true}):create_index('key', {parts = {{1, 'string'}}, if_not_exists = true})
if repair then -- A snapshot starts a new log. A reopened one is not synced: see docs/findings/tarantool-sync.md.
    write('mark', 0)
    box.snapshot()
end
require('console').listen(address .. ':' .. port)
