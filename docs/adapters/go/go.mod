module my_codec

go 1.27.0
