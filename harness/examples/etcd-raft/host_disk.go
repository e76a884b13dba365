package main

import "partita/host"

// guestDisk is the disk of a node in a host. Each crash is a power cut, which takes all records that are not synced.
type guestDisk struct {
	life     *host.Life
	durable  *[]*record
	unsynced []*record
}

func openGuestDisk(life *host.Life) *guestDisk {
	return &guestDisk{life: life, durable: host.Disk(life, func() *[]*record { return new([]*record) })}
}

func (d *guestDisk) load() []*record {
	return *d.durable
}

func (d *guestDisk) append(saved *record) {
	d.unsynced = append(d.unsynced, saved)
}

func (d *guestDisk) sync() {
	if records := d.unsynced; len(records) > 0 {
		d.unsynced = nil
		d.life.Write(func() { *d.durable = append(*d.durable, records...) })
	}
}

func (d *guestDisk) replace(saved *record) {
	d.unsynced = nil
	d.life.Write(func() { *d.durable = []*record{saved} })
}
