"""The main loop and its database calls: claims, settlements, renewals and notifications."""
