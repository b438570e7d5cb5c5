"""The worker's database calls: claims, settlements, renewals and notifications."""
