module conform.local/wire

go 1.27.0
