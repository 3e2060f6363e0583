module belvedere

go 1.21
