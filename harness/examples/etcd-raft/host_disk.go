package main

import (
	"go.etcd.io/raft/v3/raftpb"

	"partita/host"
)

// durable is what a crash leaves. The state is there only if it is durable by itself.
type durable struct {
	records []*record
	state   *raftpb.Snapshot
}

// guestDisk is the disk of a node in a host. Each crash is a power cut, which takes all records that are not synced.
type guestDisk struct {
	life     *host.Life
	durable  *durable
	unsynced []*record
}

func openGuestDisk(life *host.Life) *guestDisk {
	return &guestDisk{life: life, durable: host.Disk(life, func() *durable { return new(durable) })}
}

func (d *guestDisk) load() []*record {
	return d.durable.records
}

func (d *guestDisk) append(saved *record) {
	d.unsynced = append(d.unsynced, saved)
}

func (d *guestDisk) sync() {
	if records := d.unsynced; len(records) > 0 {
		d.unsynced = nil
		d.life.Write(func() { d.durable.records = append(d.durable.records, records...) })
	}
}

func (d *guestDisk) replace(saved *record) {
	d.unsynced = nil
	d.life.Write(func() { d.durable.records = []*record{saved} })
}
