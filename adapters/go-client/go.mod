module conform.local/client

go 1.27.0
