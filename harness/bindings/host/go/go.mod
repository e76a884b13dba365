module partita/host

go 1.26

require partita v0.0.0

replace partita => ../../go
