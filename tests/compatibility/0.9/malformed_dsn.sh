# The error for a malformed connection string does not show the password.
if pgq queues --dsn 'postgresql://app:sesame%zz@/shop' 2> error; then exit 1; fi
grep -i 'connection string' error
if grep sesame error; then exit 1; fi
